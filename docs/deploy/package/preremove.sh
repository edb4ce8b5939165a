#!/bin/sh
set -e

# An upgrade runs this script too. At a removal dpkg passes "remove", and rpm 0.
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl stop leasehold.service leasehold-proxy.service leasehold-etcd-proxy.service || true
	fi
	if command -v systemctl >/dev/null; then
		systemctl --no-reload disable leasehold.service leasehold-proxy.service leasehold-etcd-proxy.service || true
	fi
	;;
esac

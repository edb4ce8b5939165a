#!/bin/sh
set -e

# The data directory is no part of the package, so that no removal touches it. A restore needs it before the first start.
[ -e /var/lib/leasehold ] || install -d -m 0700 -o leasehold -g leasehold /var/lib/leasehold

# What is there stays. dpkg gives the former version as $2 at an upgrade: a serve.yaml that was removed on purpose does not come back.
if [ "$1" = configure ] && [ -z "$2" ] && [ ! -e /etc/leasehold/serve.yaml ]; then
	install -m 0644 /usr/share/leasehold/serve.yaml /etc/leasehold/
fi
[ -e /etc/leasehold/rights ] || install -d -m 0755 /etc/leasehold/rights

# Nothing is restarted: an upgrade of all hosts at once would cost the cluster its quorum.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	for unit in leasehold leasehold-proxy leasehold-etcd-proxy; do
		if systemctl --quiet is-active $unit.service; then
			echo "$unit still runs the previous version. Run 'systemctl restart $unit' on one host at a time, and wait for 'leasehold status --wait 2m' in between."
		fi
	done
fi

#!/bin/sh
set -e

# The data directory is no part of the package, so that no removal touches it. A restore needs it before the first start.
[ -e /var/lib/leasehold ] || install -d -m 0700 -o leasehold -g leasehold /var/lib/leasehold

# Nothing is restarted: an upgrade of all hosts at once would cost the cluster its quorum.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	for unit in leasehold leasehold-proxy leasehold-etcd-proxy; do
		if systemctl --quiet is-active $unit.service; then
			echo "$unit still runs the previous version. Run 'systemctl restart $unit' on one host after the other."
		fi
	done
fi

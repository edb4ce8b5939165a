#!/bin/sh
set -e

# The data, the certificates, the rights and the user stay, even after a purge.
if [ "$1" = purge ]; then
	rm -f /etc/leasehold/serve.yaml
fi

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi

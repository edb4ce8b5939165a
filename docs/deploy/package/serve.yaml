# The flags of leasehold.service; see leasehold-serve(1).
# A bundle of `leasehold init` replaces this file. Without one, set id, advertise-url and initial-cluster, and copy the files that
# `leasehold pki node` made to this directory, owned by the user leasehold. Then check the result:
#   sudo -u leasehold leasehold serve --check --config /etc/leasehold/serve.yaml
id: n1
data-dir: /var/lib/leasehold
backup-dir: /var/lib/leasehold-backups
listen: 0.0.0.0:7443
advertise-url: https://host1:7443
tls-cert-file: /etc/leasehold/server.crt
tls-private-key-file: /etc/leasehold/server.key
client-ca-file: /etc/leasehold/ca.crt
rbac-path: /etc/leasehold/rights
peer-listen: 0.0.0.0:7543
peer-cert-file: /etc/leasehold/peer.crt
peer-key-file: /etc/leasehold/peer.key
peer-ca-file: /etc/leasehold/peer-ca.crt
# If this lists only one node, add join, with the other nodes' peer addresses, when the cluster grows.
initial-cluster:
  n1: host1:7543
  n2: host2:7543
  n3: host3:7543

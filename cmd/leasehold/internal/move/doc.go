// Package move has the commands that migrate Leases between etcd and Leasehold: move for a live migration, and snapshot from-etcd and
// to-etcd for an offline one. The nodes carry out a live migration themselves (httpapi/etcd). Each command can be interrupted and run again.
package move

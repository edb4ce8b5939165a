apiVersion: v2
name: leasehold
description: A replicated server of Kubernetes Leases
type: application
version: 0.7.0
appVersion: v0.7.0
keywords: [lease, leader-election, raft]

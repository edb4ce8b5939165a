apiVersion: v2
name: leasehold
description: A replicated server of Kubernetes Leases
type: application
version: 0.8.0
appVersion: v0.8.0
keywords: [lease, leader-election, raft]

apiVersion: v2
name: leasehold
description: A replicated server of Kubernetes Leases
type: application
version: 0.3.1
appVersion: v0.3.1
keywords: [lease, leader-election, raft]

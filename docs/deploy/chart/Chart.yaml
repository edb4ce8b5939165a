apiVersion: v2
name: leasehold
description: A replicated server of Kubernetes Leases
type: application
version: 0.3.0-dev
appVersion: v0.3.0-dev
keywords: [lease, leader-election, raft]

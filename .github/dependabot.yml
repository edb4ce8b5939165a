# leaselock is left out: it keeps the oldest client-go that it supports.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /cmd/leasehold/test/chart, /cmd/leasehold/test/e2e, /cmd/leasehold/test/kubernetes, /cmd/release]
    schedule: {interval: monthly}
    groups:
      # The Raft libraries are reviewed one at a time: see docs/internals/raft-library.md.
      go: {patterns: ["*"], exclude-patterns: ["github.com/hashicorp/raft", "github.com/hashicorp/raft-wal"]}
  - package-ecosystem: npm
    directories: [/cmd/leasehold/test/e2e/javascript, /jepsen/report/browser]
    schedule: {interval: monthly}
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}

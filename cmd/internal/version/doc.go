// Package version tells which build of leasehold runs: on the command line, in /metrics, and to the packages that record it.
package version

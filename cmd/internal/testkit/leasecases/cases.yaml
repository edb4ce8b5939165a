# What leasehold leases, the node's metrics and log, and the web UI say about the same Lease. Times are seconds since 1 January 2000.
#
# Given:
#   stored   the version that the observer finds at 0
#   writes   later versions, which it sees being written. A version has only the fields that it names, and lasts 15 s by default
#   now      when the Lease is judged
# Wanted:
#   state, result   of all three, as in package leasestate. leasehold_lease_has_holder is 1 only for held
#   leases          the first word of `leasehold leases NAME`, and the cell RENEWAL
#   ui              the cell Renewal, and the filters that list the Lease, except for "New holder"
#   log, history    how the first holder's term ended: the reason in the node's log, and the text in the UI

- name: on time
  stored: {holder: a, acquired: -60, renewed: -1}
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: about to expire
  stored: {holder: a, acquired: -60, renewed: -12}
  state: held
  leases: [AT RISK, 3s left]
  ui: [3 s left, risk]
- name: renewed late
  stored: {holder: a, acquired: -60, renewed: -8}
  writes: [{at: 4, holder: a, acquired: -60, renewed: 4}]
  now: 6
  state: held
  leases: [AT RISK, renews late]
  ui: [renews late, risk]
- name: at the moment of its expiry
  stored: {holder: a, acquired: -60, renewed: -10}
  now: 5
  state: expired
  result: expired
  leases: [EXPIRED, expired 0s ago]
  ui: [expired 0 s ago, expired]
  history: expired
- name: expired for days
  stored: {holder: a, renewed: -259200}
  state: expired
  result: expired
  leases: [EXPIRED, expired 3d ago]
  ui: [expired 3 days ago, free]
- name: renewed at the Unix epoch
  stored: {holder: a, renewed: -946684800}
  state: expired
  result: expired
  leases: [EXPIRED, expired 10957d ago]
  ui: [expired 10957 days ago, free]
  history: expired
- name: renewed before the Unix epoch
  stored: {holder: a, renewed: -946771200}
  state: expired
  result: expired
  leases: [EXPIRED, expired 10958d ago]
  ui: [expired 10958 days ago, free]
- name: only acquired
  stored: {holder: a, acquired: -1}
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: acquired after the last renewal
  stored: {holder: a, acquired: -1, renewed: -3600}
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: a holder without times
  stored: {holder: a}
  state: held
  leases: [UNKNOWN, never renewed]
  ui: [never renewed]
- name: a holder without a duration
  stored: {holder: a, renewed: -3600, seconds: 0}
  state: held
  leases: [UNKNOWN, no time limit]
  ui: [no time limit]
- name: released or cleared
  stored: {acquired: -60, renewed: -30}
  state: free
  result: unknown
  leases: [NO HOLDER, last renewed 30s ago]
  ui: [last renewed 30 s ago]
- name: never held
  stored: {}
  state: free
  result: unknown
  leases: [NO HOLDER, not held]
  ui: [not held, free]

# Clocks

- name: slightly in the future
  stored: {holder: a, renewed: 3}
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: in the future
  monitor: "true"
  stored: {holder: a, renewed: 600}
  state: unknown
  leases: [UNKNOWN, 10m in the future]
  ui: [10 min in the future, risk]
  history: not known whether it still holds the lease
- name: in the future by less than the duration
  stored: {holder: a, renewed: 600, seconds: 3600}
  state: unknown
  leases: [UNKNOWN, 10m in the future]
  ui: [10 min in the future, risk]
- name: in the future by centuries
  stored: {holder: a, renewed: 9000000000}
  state: unknown
  leases: [UNKNOWN, 104167d in the future]
  ui: [104167 days in the future, risk]
- name: in the future, and not renewed for a duration
  monitor: "true"
  stored: {holder: a, renewed: 600}
  now: 20
  state: expired
  result: expired
  leases: [EXPIRED, expired 5s ago]
  ui: [no holder for 5 s, vacant, expired]
- name: in the future, and renewed
  stored: {holder: a, renewed: 600}
  writes: [{at: 2, holder: a, renewed: 602}]
  now: 4
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: in the future, and only edited
  stored: {holder: a, renewed: 600}
  writes: [{at: 2, holder: a, renewed: 600, seconds: 30}]
  now: 4
  state: unknown
  leases: [UNKNOWN, 10m in the future]
  ui: [10 min in the future, risk]
- name: a clock that is behind, after a renewal
  stored: {holder: a, renewed: -600}
  writes: [{at: 2, holder: a, renewed: -598}]
  now: 4
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: a clock that is corrected
  stored: {holder: a, renewed: 600}
  writes: [{at: 2, holder: a, renewed: 602}, {at: 4, holder: a, renewed: 4}]
  now: 6
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: an old holder that is restored from a file
  stored: {}
  writes: [{at: 2, holder: a, renewed: -600}]
  now: 4
  state: expired
  result: expired
  leases: [EXPIRED, expired 10m ago]
  ui: [expired 10 min ago, expired]

# The end of a term

- name: a release
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 2, acquired: -60, renewed: 2, run: {started: -60, finished: 2, exitStatus: 3}}]
  now: 4
  state: free
  result: failed
  leases: [FAILED, run FAILED 2s ago]
  ui: [run failed 2 s ago, job]
  log: released
  history: released; exited with status 3
- name: a release after the expiry
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 20, acquired: -60, renewed: 20}]
  now: 22
  state: free
  result: unknown
  leases: [NO HOLDER, last renewed 2s ago]
  ui: [last renewed 2 s ago]
  log: released
  history: released after it had expired
- name: a holder that is cleared
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 2}]
  now: 4
  state: free
  result: unknown
  leases: [NO HOLDER, not held]
  ui: [not held, free]
  log: released
  history: released, or cleared by another client
- name: a dead holder that is cleared
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 20}]
  now: 22
  state: free
  result: unknown
  leases: [NO HOLDER, not held]
  ui: [not held, free]
  log: expired
  history: expired
- name: a takeover at the expiry
  stored: {holder: a, acquired: -60, renewed: 0, run: {started: -90, finished: -80}}
  writes: [{at: 15, holder: b, acquired: 15, renewed: 15, run: {started: -90, finished: -80}}]
  now: 17
  state: held
  result: succeeded
  leases: [healthy, on time]
  ui: [on time]
  log: expired
  history: expired
- name: a takeover before the expiry
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 5, holder: b, acquired: 5, renewed: 5}]
  now: 7
  state: held
  leases: [healthy, on time]
  ui: [on time]
  log: replaced
  history: taken away before it expired
- name: an early takeover by a clock that is ahead
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 5, holder: b, acquired: 605, renewed: 605}]
  now: 7
  state: held
  leases: [healthy, on time]
  ui: [on time]
  log: replaced
  history: taken away before it expired
- name: a takeover from a dead holder whose clock was ahead
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 2, holder: a, acquired: -60, renewed: 602}, {at: 20, holder: b, acquired: 20, renewed: 20}]
  now: 22
  state: held
  leases: [healthy, on time]
  ui: [on time]
  log: expired
  history: expired
- name: a holder that renews after its expiry
  stored: {holder: a, acquired: -60, renewed: 0}
  writes: [{at: 20, holder: a, acquired: -60, renewed: 20}]
  now: 22
  state: held
  leases: [AT RISK, renews late]
  ui: [renews late, risk]
  log: resumed
  history: expired
- name: an eviction
  stored: {holder: a, acquired: -44, renewed: 0}
  writes: [{at: 2, holder: evicted, acquired: -44, renewed: 0}]
  now: 4
  state: evicted
  result: expired
  leases: [UNKNOWN, "evicted, 11s left"]
  ui: ["evicted, 11 s left", risk]
  log: replaced
  history: taken away before it expired
- name: the eviction of a dead holder
  stored: {holder: a, acquired: -44, renewed: 0}
  writes: [{at: 20, holder: evicted, acquired: -44, renewed: 0}]
  now: 22
  state: expired
  result: expired
  leases: [EXPIRED, expired 7s ago]
  ui: [expired 7 s ago, expired]
  log: expired
  history: expired

# Leases that must have a holder

- name: monitored and held
  monitor: "true"
  stored: {holder: a, renewed: -1}
  state: held
  leases: [healthy, on time]
  ui: [on time]
- name: monitored and expired for days
  monitor: "true"
  stored: {holder: a, renewed: -259200}
  state: expired
  result: expired
  leases: [EXPIRED, expired 3d ago]
  ui: [no holder for 3 days, vacant, expired]
- name: monitored and evicted, without a duration
  monitor: "true"
  stored: {holder: evicted, renewed: -60, seconds: 0}
  state: evicted
  result: expired
  leases: [NO HOLDER, evicted]
  ui: ["no holder: evicted", vacant]
- name: monitored by a mistyped value, after a successful run
  monitor: ture
  stored: {acquired: -60, renewed: -30, run: {started: -60, finished: -30}}
  state: free
  result: succeeded
  leases: [NO HOLDER, released 30s ago]
  ui: [no holder for 30 s, vacant]

# Jobs

- name: a run that succeeded
  monitor: job
  stored: {acquired: -259260, renewed: -259200, run: {started: -259260, finished: -259200}}
  state: free
  result: succeeded
  leases: [healthy, released 3d ago]
  ui: [released 3 days ago]
- name: a run that lost its Lease
  stored: {acquired: -60, renewed: -30, run: {started: -60, finished: -30, exitStatus: 75, leaseLost: true}}
  state: free
  result: failed
  leases: [FAILED, run FAILED 30s ago]
  ui: [lease lost 30 s ago, job]
- name: a run that left processes
  stored: {acquired: -60, renewed: -30, run: {started: -60, finished: -30, terminated: true}}
  state: free
  result: succeeded
  leases: [WARNING, released 30s ago]
  ui: [left processes 30 s ago, job]
- name: a stopped service
  stored: {acquired: -60, renewed: -30, run: {started: -60, finished: -30, exitStatus: 143, stopped: true}}
  state: free
  result: stopped
  leases: [STOPPED, stopped 30s ago]
  ui: [stopped 30 s ago]
- name: a stopped job that is monitored
  monitor: job
  stored: {acquired: -60, renewed: -30, run: {started: -60, finished: -30, exitStatus: 143, stopped: true}}
  state: free
  result: stopped
  leases: [STOPPED, stopped 30s ago]
  ui: [stopped 30 s ago, job]
- name: a run that died after a stopped one
  stored: {holder: a, acquired: -60, renewed: -30, run: {started: -90, finished: -80, exitStatus: 143, stopped: true}}
  state: expired
  result: expired
  leases: [EXPIRED, expired 15s ago]
  ui: [expired 15 s ago, expired, job]
- name: a run that died after a successful one
  stored: {holder: a, acquired: -60, renewed: -30, run: {started: -90, finished: -80}}
  state: expired
  result: expired
  leases: [EXPIRED, expired 15s ago]
  ui: [expired 15 s ago, expired, job]
- name: a monitored job without a record, dead for two days
  monitor: job
  stored: {holder: a, acquired: -172900, renewed: -172830}
  state: expired
  result: expired
  leases: [EXPIRED, expired 2d ago]
  ui: [expired 2 days ago, expired, job]
- name: a job that was released without a record
  once: monday
  stored: {acquired: -60, renewed: -30}
  state: free
  result: unknown
  leases: [UNKNOWN, last renewed 30s ago]
  ui: [no result 30 s ago, job]
- name: a crash loop
  stored: {holder: a, acquired: -2, renewed: -1, run: {started: -9, finished: -8, exitStatus: 1}}
  state: held
  result: failed
  leases: [WARNING, on time]
  ui: [previous run failed, job]
- name: a run long after a failure
  stored: {holder: a, acquired: -2, renewed: -1, run: {started: -900, finished: -800, exitStatus: 1}}
  state: held
  result: failed
  leases: [healthy, on time]
  ui: [on time]

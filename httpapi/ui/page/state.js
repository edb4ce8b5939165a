// Judges a lease at a time. stateOf has the rules of the Go package leasestate, and is tested with the same cases.

import {riskAfter} from './lease.js';
import {blocked, failedRecently, problemOf, restarted, resultOf} from './run.js';
import {clockTolerance, day, duration, minute, second} from './time.js';

// The order of the table. Heartbeats follow the locks, because there may be thousands.
export const ranks = {vacant: 0, risk: 1, expired: 2, failed: 3, warning: 4, held: 5, heartbeat: 6, free: 7, abandoned: 8};

// stateOf returns 'free', 'held', 'expired', 'evicted', or 'unknown' if the lease's time is in the future.
export function stateOf({holder, evicted, lasts, renewed, renewTime, skew, measured}, time) {
  if (!holder) return 'free';
  if (lasts && renewed + lasts <= time) return 'expired';
  if (evicted) return 'evicted';
  return lasts && !measured && Math.min(skew, renewTime - time) > 2 * clockTolerance ? 'unknown' : 'held';
}

// judge returns the lease's `state`, the `result` of its last run, and the `kind`, `rank` and `text` of its row. It has `problem` if the
// lease's job is blocked, has ended without success, or runs again after a recent failure.
export function judge(lease, time) {
  const state = stateOf(lease, time), running = state === 'held' || state === 'unknown';
  const result = resultOf(lease, running), renewal = {state, result, ...judgeRenewal(lease, state, time)};
  if (running) return judgeRunningJob(lease, renewal, time);
  const verdict = judgeEndedJob(lease, renewal, time);
  return lease.monitor === 'true' ? {...verdict, kind: 'vacant', rank: ranks.vacant, text: vacancy(lease, state, time)} : verdict;
}

// filtersOf returns the names of the buttons that list a lease. `verdict` is from judge.
export function filtersOf(lease, verdict, time) {
  const {kind, state, problem} = verdict;
  const applies = {
    vacant: kind === 'vacant',
    risk: kind === 'risk',
    expired: state === 'expired' && kind !== 'free',
    job: problem,
    new: hasNewHolder(lease, time),
    free: kind === 'free',
  };
  return Object.keys(applies).filter(name => applies[name]);
}

export const hasNewHolder = (lease, time) => time - lease.acquired < 10 * minute && stateOf(lease, time) === 'held';

function vacancy({deleted, holder, lasts, renewed}, state, time) {
  if (deleted) return 'no holder: deleted';
  if (state === 'evicted') return 'no holder: evicted';
  return renewed === undefined ? 'no holder' : `no holder for ${duration(time - renewed - (holder ? lasts : 0))}`;
}

function judgeRunningJob(lease, renewal, time) {
  if (renewal.kind === 'held' && lease.job.unkillable) return {...renewal, ...blocked, rank: ranks.warning, problem: blocked};
  if (!failedRecently(lease.job.run, time + lease.skew)) return renewal;
  return {...renewal, ...renewal.kind === 'held' && {...restarted, rank: ranks.warning}, problem: restarted};
}

function judgeEndedJob(lease, renewal, time) {
  const problem = problemOf(lease, renewal.result), ago = lease.renewed === undefined ? '' : ` ${duration(time - lease.renewed)} ago`;
  if (!problem) return !lease.holder && renewal.result === 'stopped' ? {...renewal, text: `stopped${ago}`} : renewal;
  if (renewal.state === 'expired') return {...renewal, kind: 'expired', rank: ranks.expired, problem};
  if (renewal.state === 'evicted') return {...renewal, problem};
  return {...renewal, kind: problem.kind, rank: ranks[problem.kind], text: problem.text + ago, problem};
}

function judgeRenewal({name, shortHolder, acquireTime, renewTime, lasts, renewed, renewedLate, monitor, job}, state, time) {
  const left = renewed + lasts - time, risk = text => ({kind: 'risk', rank: ranks.risk, text});
  if (state === 'free') {
    const event = job.latest || lasts === second ? 'released' : 'last renewed'; // as hasReleaseTime in the Go package leases
    const text = renewed === undefined ? 'not held' : `${event} ${duration(time - renewed)} ago`;
    return {kind: monitor || time - renewed < day ? 'released' : 'free', rank: ranks.free, text};
  }
  if (state === 'expired') {
    const text = `expired ${duration(-left)} ago`;
    return monitor || -left < day ? {kind: 'expired', rank: ranks.expired, text} : {kind: 'free', rank: ranks.abandoned, text};
  }
  if (state === 'evicted') return risk(lasts && renewed !== undefined ? `evicted, ${duration(left)} left` : 'evicted');
  if (state === 'unknown') return risk(`${duration(renewTime - time)} in the future`);
  const rank = shortHolder === name && acquireTime === undefined ? ranks.heartbeat : ranks.held;
  if (renewed === undefined) return {kind: 'held', rank: ranks.held, text: 'never renewed'};
  if (!lasts) return {kind: 'held', rank, text: 'no time limit'};
  if (time - renewed > lasts * riskAfter) return risk(`${duration(left)} left`);
  if (time - renewedLate < minute) return risk('renews late'); // or its row would jump at each renewal
  return {kind: 'held', rank, text: 'on time'};
}

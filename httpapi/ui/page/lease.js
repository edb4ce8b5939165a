// What the page knows of a lease, and the state that follows from it.

import {blocked, failedRecently, parseJob, problemOf, restarted} from './run.js';
import {addVersion} from './terms.js';
import {day, duration, minute, nodeTime, second} from './time.js';

// With client-go's defaults a holder gives up after this share of the duration: 10 s of 15 s.
const riskAfter = 2 / 3;

// The order of the table. Heartbeats follow the locks, because there may be thousands.
export const ranks = {vacant: 0, risk: 1, expired: 2, failed: 3, warning: 4, held: 5, heartbeat: 6, free: 7, abandoned: 8};

export const keyOf = ({metadata}) => `${metadata.namespace}/${metadata.name}`;

// nextLease returns the lease for an object of the API. It takes over the terms of `current`, the version known so far, if any. `source` is
// 'list' (versions in between may be missing), 'replay' (this is the next version) or 'live' (and it was written just now).
export function nextLease(current, object, source) {
  if (current?.uid !== object.metadata.uid) current = undefined;
  const next = parse(object), consecutive = Boolean(current) && source !== 'list';
  next.skew = skewOf(current, next, source);
  next.renewed = next.renewTime - next.skew;
  next.acquired = next.acquireTime && next.acquireTime - next.skew;
  if (current?.holder === next.holder) {
    const late = consecutive && current.renewTime && next.renewTime - current.renewTime > current.lasts * riskAfter;
    next.renewedLate = late ? next.renewed : current.renewedLate;
  }
  next.terms = current?.terms ?? [];
  addVersion(next.terms, next, consecutive);
  return next;
}

// judge returns the state of a lease at a time. It has `problem` if the lease's job is blocked, has ended without success, or runs
// again after a recent failure.
export function judge(lease, time) {
  const renewal = judgeRenewal(lease, time), state = judgeJob(lease, renewal, time);
  if (!lease.needsHolder || isValid(renewal)) return state;
  const length = lease.renewed ? ` for ${duration(time - lease.renewed - (lease.holder ? lease.lasts : 0))}` : '';
  return {...state, kind: 'vacant', rank: ranks.vacant, text: `no holder${length}`};
}

const isValid = ({kind}) => kind === 'held' || kind === 'risk';

function judgeJob(lease, state, time) {
  if (state.kind === 'held' && lease.job?.unkillable) return {...blocked, rank: ranks.warning, problem: blocked};
  if (isValid(state)) {
    if (!failedRecently(lease.job?.run, time + lease.skew)) return state;
    return {...state.kind === 'risk' ? state : {...restarted, rank: ranks.warning}, problem: restarted};
  }
  const problem = lease.job && problemOf(lease.job), ago = lease.renewed ? ` ${duration(time - lease.renewed)} ago` : '';
  if (!problem) return !lease.holder && lease.job?.latest?.stopped ? {...state, text: `stopped${ago}`} : state;
  if (state.kind === 'expired') return {...state, problem};
  return {kind: problem.kind, rank: ranks[problem.kind], text: problem.text + ago, problem};
}

function judgeRenewal({name, holder, shortHolder, acquireTime, lasts, renewed, renewedLate}, time) {
  const rank = shortHolder === name && !acquireTime ? ranks.heartbeat : ranks.held;
  const unheld = renewed ? `released ${duration(time - renewed)} ago` : 'not held';
  if (!holder) return {kind: time - renewed < day ? 'released' : 'free', rank: ranks.free, text: unheld};
  if (!renewed) return {kind: 'held', rank: ranks.held, text: 'never renewed'};
  if (!lasts) return {kind: 'held', rank, text: 'no time limit'};
  const left = renewed + lasts - time;
  if (left <= -day) return {kind: 'free', rank: ranks.abandoned, text: `expired ${duration(-left)} ago`};
  if (left <= 0) return {kind: 'expired', rank: ranks.expired, text: `expired ${duration(-left)} ago`};
  if (time - renewed > lasts * riskAfter) return {kind: 'risk', rank: ranks.risk, text: `${duration(left)} left`};
  if (time - renewedLate < minute) return {kind: 'risk', rank: ranks.risk, text: 'renews late'}; // or its row would jump at each renewal
  return {kind: 'held', rank, text: 'on time'};
}

export const hasNewHolder = (lease, time) => time - lease.acquired < 10 * minute && isValid(judgeRenewal(lease, time));

function parse(object) {
  const {metadata, spec = {}} = object, key = keyOf(object), holder = spec.holderIdentity ?? '';
  const labels = Object.entries(metadata.labels ?? {}).map(([name, value]) => `${name}=${value}`);
  const acquireTime = Date.parse(spec.acquireTime) || 0;
  return {
    key, holder, labels,
    namespace: metadata.namespace,
    name: metadata.name,
    uid: metadata.uid,
    revision: Number(metadata.resourceVersion),
    shortHolder: holder.replace(/(.)_[0-9a-f-]{36}$/, '$1'), // electors add a UUID to the name of their host
    acquireTime, // by the holder's clock; acquired and renewed are by the node's
    renewTime: Math.max(Date.parse(spec.renewTime) || 0, holder ? acquireTime : 0), // some locks write only acquireTime
    renewedLate: 0,
    lasts: (spec.leaseDurationSeconds ?? 0) * second,
    transitions: spec.leaseTransitions ?? 0,
    needsHolder: !['false', 'job'].includes(metadata.labels?.['leasehold/monitor'] ?? 'false'), // as in the Go function lease.MonitoringOf
    job: parseJob(metadata.annotations, acquireTime, holder),
    searchText: [key, holder, ...labels].join('\n').toLowerCase(),
  };
}

// significant returns a difference between two clocks, or 0 if latency could explain it.
const significant = skew => Math.abs(skew) > 2 * second ? skew : 0;

// skewOf returns how far the holder's clock is ahead of the node's. A live renewal shows it. Otherwise only a time in the future does.
function skewOf(current, next, source) {
  if (!next.renewTime) return 0;
  const ahead = significant(next.renewTime - nodeTime()), sameHolder = current?.holder === next.holder;
  const renewal = current && (sameHolder ? next.renewTime > current.renewTime : next.renewTime !== current.renewTime);
  if (renewal && source === 'live') return ahead;
  return sameHolder ? current.skew : Math.max(ahead, 0);
}

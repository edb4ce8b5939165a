// Turns the terms of a lease and the Events about it into periods: who held it from when to when.
//
// A period is {holder, from, to}. The holder is '' for nobody, and undefined if it is not known. `openStart` means that the period may have
// begun earlier, `openEnd` that it may have ended earlier, `atLeast` that it may have ended later, and `reported` that only Events tell of
// it. `givenBack` means that nobody held it because the last holder had released it. `ending` is from ending.js.

import {endingOf, endings} from './ending.js';
import {stateOf} from './state.js';
import {second} from './time.js';

// timeline returns the periods of a lease up to `now`, newest first. `reports` are {holder, time, leads}, oldest first.
export function timeline(lease, reports, now) {
  const {terms} = lease, periods = [];
  let until = now, later;
  for (const [i, term] of [...terms.entries()].reverse()) {
    if (isUntimedRelease(term) && term.consecutive && later?.consecutive) { // the holder before may have had it until the next one came
      later = term;
      continue;
    }
    const period = periodOf(term, terms[i - 1], until);
    if (term.holder) period.ending = later ? endingOf(term, later) : lastEnding(lease, now);
    period.openEnd ||= later && isUntimedRelease(later) && until > later.firstRenewal - later.skew;
    period.atLeast = later && isUntimed(later) && Boolean(later.holder || !period.openEnd);
    if (later && !later.consecutive) { // versions are missing after this term
      period.to = Math.max(period.from, Math.min(until, term.lastRenewal - term.skew));
      const between = reportedPeriods(reports, period.to, until, later);
      periods.push(...between, ...gap(undefined, period.to, between.at(-1)?.from ?? until));
    } else {
      periods.push(...gap('', period.to, until).map(nobody => ({...nobody, givenBack: later && isUntimedRelease(later)})));
    }
    const handOver = period.givenBack && later?.consecutive && period.to - period.from < second;
    if (!handOver) periods.push(period);
    until = period.from;
    later = term;
  }
  return [...periods, ...reportedPeriods(reports, -Infinity, until, later)];
}

// Nothing says when an untimed term began, except that it was after the last renewal of the term before.
const isUntimed = term => !term.stamped && term.written === undefined;
const isUntimedRelease = term => !term.holder && isUntimed(term);

// lastEnding returns undefined while the last term lasts.
function lastEnding(lease, now) {
  const state = stateOf(lease, now);
  if (state === 'expired') return endings.expired;
  if (lease.deleted) return endings.deleted;
  return state === 'unknown' ? endings.unproven : undefined;
}

function periodOf(term, earlier, until) {
  const {holder, acquireTime, firstRenewal, lastRenewal, lasts, skew, stamped, written, resumed, consecutive} = term;
  // A patch of the holder keeps the acquireTime of the former one.
  const acquired = holder && !resumed && stamped && acquireTime !== earlier?.acquireTime ? acquireTime : undefined;
  const start = stamped ? (acquired ?? firstRenewal) - skew : Math.max(firstRenewal - skew, written ?? -Infinity);
  const from = Math.min(until, start);
  const expiry = holder && lasts ? lastRenewal - skew + lasts : until;
  const to = Math.max(from, Math.min(expiry, until));
  const openStart = Boolean(holder) && stamped && acquired === undefined && !consecutive;
  return {holder, from, to, openStart, givenBack: !holder, openEnd: isUntimed(term)};
}

// reportedPeriods returns what Events tell of the time before the term `later`. A holder that crashes reports no end.
function reportedPeriods(reports, after, until, later) {
  // Events have whole seconds, so the report of the later term can precede its start.
  const ofLater = ({holder, time, leads}) => leads && holder === later?.holder && time - later.skew > until - second;
  const starts = reports.filter(report => report.leads && report.time > after && report.time < until && !ofLater(report));
  return starts.flatMap(({holder, time}, i) => {
    const next = starts[i + 1]?.time ?? until;
    const stop = reports.find(report => !report.leads && report.holder === holder && report.time > time && report.time <= next);
    const to = stop?.time ?? next;
    const ending = stop ? endings.stoppedLeading : endings.unknown;
    return [{holder, from: time, to, ending, openEnd: !stop}, ...gap('', to, next).map(period => ({...period, givenBack: true}))];
  }).map(period => ({...period, reported: true})).reverse();
}

const gap = (holder, from, to) => to - from > second ? [{holder, from, to}] : [];

// Turns the terms of a lease and the Events about it into periods: who held it from when to when.
//
// A period is {holder, from, to}. The holder is '' for nobody, and undefined if it is not known. `openStart` means that the period may have
// begun earlier, `openEnd` that it may have ended earlier, and `reported` that only Events tell of it. `givenBack` means that nobody
// held it because the last holder had released it.

import {second} from './time.js';

// timeline returns the periods up to `now`, newest first. `reports` are {holder, time, leads}, oldest first.
export function timeline(terms, reports, now) {
  const periods = [];
  let until = now, later;
  for (const term of terms.toReversed()) {
    if (term.untimed && term.consecutive && later?.consecutive) { // the holder before may have had it until the next one came
      later = term;
      continue;
    }
    const period = periodOf(term, until);
    period.openEnd = later?.untimed && until > later.firstRenewal - later.skew;
    if (later && !later.consecutive) { // versions are missing after this term
      period.to = Math.max(period.from, Math.min(until, term.lastRenewal - term.skew));
      const between = reportedPeriods(reports, period.to, until, later);
      periods.push(...between, ...gap(undefined, period.to, between.at(-1)?.from ?? until));
    } else {
      periods.push(...gap('', period.to, until).map(nobody => ({...nobody, givenBack: later?.untimed})));
    }
    const handOver = period.givenBack && later?.consecutive && period.to - period.from < second;
    if (!handOver) periods.push(period);
    until = period.from;
    later = term;
  }
  return [...periods, ...reportedPeriods(reports, 0, until, later)];
}

function periodOf({holder, acquireTime, firstRenewal, lastRenewal, lasts, skew, resumed, consecutive}, until) {
  const from = Math.min(until, (holder && acquireTime && !resumed ? acquireTime : firstRenewal) - skew);
  const expiry = holder && lasts ? lastRenewal - skew + lasts : until;
  const to = Math.max(from, Math.min(expiry, until));
  return {holder, from, to, givenBack: !holder, openStart: Boolean(holder) && !acquireTime && !consecutive};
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
    return [{holder, from: time, to, openEnd: !stop}, ...gap('', to, next).map(period => ({...period, givenBack: true}))];
  }).map(period => ({...period, reported: true})).reverse();
}

const gap = (holder, from, to) => to - from > second ? [{holder, from, to}] : [];

// What `leasehold lock` has recorded in a lease's annotations. The rules are those of `leasehold leases` and the Go package lastrun.

import {clockTimes, duration, minute, parseTime} from './time.js';

const microTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d\d:\d\d)$/;

// parseJob returns the lease's records. `latest` is the run if nobody has acquired the lease since.
export function parseJob(annotations, acquireTime, holder) {
  const run = parseRun(annotations?.['leasehold/last-run']), once = shorten(annotations?.['leasehold/once'] ?? '');
  const unkillable = parseUnkillable(annotations?.['leasehold/unkillable'], holder);
  return {run, once, unkillable, latest: run?.started === acquireTime ? run : undefined};
}

// A service under `leasehold lock` records its runs too.
const isJob = ({job, monitor}) => job.run || job.once || job.unkillable || monitor === 'job';

const hasFailed = run => run.leaseLost || run.exitStatus !== 0 && !run.stopped;

// resultOf returns how the last run ended, like the Go method leasestate.Version.LastResult.
export function resultOf({holder, job: {run, latest}}, running) {
  if (latest || run && running) {
    if (hasFailed(run)) return 'failed';
    return run.stopped ? 'stopped' : 'succeeded';
  }
  if (running) return '';
  return holder ? 'expired' : 'unknown';
}

export const blocked = {kind: 'warning', text: 'blocked'};
export const restarted = {kind: 'warning', text: 'previous run failed'};

// failedRecently finds a crash loop, whose lease is held most of the time.
export const failedRecently = (run, time) => run && hasFailed(run) && Math.abs(time - run.finished) < 10 * minute;

// problemOf returns the kind and a short text for a job that is not running, or undefined if it needs no attention.
export function problemOf(lease, result) {
  if (!isJob(lease)) return undefined;
  const {latest} = lease.job, warning = text => ({kind: 'warning', text});
  if (!latest) return warning(lease.deleted ? 'deleted' : 'no result');
  if (result === 'failed') return {kind: 'failed', text: latest.leaseLost ? 'lease lost' : 'run failed'};
  if (result === 'stopped') return lease.monitor === 'job' ? warning('stopped') : undefined; // as the alert LeaseholdJobIncomplete
  return latest.terminated ? warning('left processes') : undefined;
}

// jobFacts returns names and values for the panel. `result` is from resultOf.
export function jobFacts(lease, result) {
  if (!isJob(lease)) return [];
  const {run, once, latest, unkillable} = lease.job, facts = [['Once key', once], ['Cannot kill', unkillable]];
  if (result === 'expired') facts.push(['Last run', `${lease.evicted ? 'was evicted' : `${lease.shortHolder} stopped renewing`} without a result`]);
  if (result === 'unknown') facts.push(['Last run', 'recorded no result']);
  if (!run) return facts;
  const [started, finished] = clockTimes(run.started, run.finished);
  return [...facts,
    [latest ? 'Last run' : 'Earlier run', describeRun(run)],
    ['Ran on', run.host],
    ['Started', `${started} UTC`],
    ['Finished', `${finished} UTC, after ${duration(run.finished - run.started)}`],
    ['Exit status', String(run.exitStatus)],
  ];
}

export function describeRun({leaseLost, stopped, terminated, exitStatus}) {
  if (leaseLost) return 'lost the lease and was terminated';
  if (stopped) return `was asked to stop and exited with status ${exitStatus}`;
  if (terminated) return `exited with status ${exitStatus}, but left processes that were terminated`;
  return exitStatus ? `exited with status ${exitStatus}` : 'succeeded';
}

// parseRun returns undefined unless the text is a complete record. Anyone who may update the lease can write any text.
function parseRun(text) {
  if (!text) return undefined;
  let record;
  try {
    record = JSON.parse(text) ?? {};
  } catch {
    return undefined;
  }
  const {exitStatus} = record, host = record.host ?? '', leaseLost = record.leaseLost ?? false, terminated = record.terminated ?? false;
  const started = parseMicroTime(record.started), finished = parseMicroTime(record.finished), stopped = record.stopped ?? false;
  const valid = started !== undefined && finished !== undefined && Number.isSafeInteger(exitStatus) && exitStatus >= 0 &&
    typeof host === 'string' && [leaseLost, terminated, stopped].every(flag => typeof flag === 'boolean');
  return valid ? {host: shorten(host), started, finished, exitStatus, leaseLost, terminated, stopped} : undefined;
}

// parseUnkillable returns a list of the processes that this holder cannot terminate, or '' without a valid record.
function parseUnkillable(text, holder) {
  if (!text || !holder) return '';
  try {
    const record = JSON.parse(text);
    return record.holder === holder ? shorten(record.processes.map(({name, pid}) => `${name} (PID ${pid})`).join(', ')) : '';
  } catch {
    return '';
  }
}

const parseMicroTime = value => typeof value === 'string' && microTime.test(value) ? parseTime(value) : undefined;

const shorten = text => text.length > 253 ? `${text.slice(0, 253)}…` : text;

// What `leasehold lock` has recorded in a lease's annotations. The rules are those of `leasehold leases` and the Go package lastrun.

import {clockTime, duration, minute} from './time.js';

const microTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d\d:\d\d)$/;

// parseJob returns undefined unless the lease belongs to a job. `latest` is the run if nobody has acquired the lease since.
export function parseJob(annotations, acquireTime, holder) {
  const run = parseRun(annotations?.['leasehold/last-run']), once = shorten(annotations?.['leasehold/once'] ?? '');
  const unkillable = parseUnkillable(annotations?.['leasehold/unkillable'], holder);
  return run || once || unkillable ? {run, once, unkillable, latest: run?.started === acquireTime ? run : undefined} : undefined;
}

export const blocked = {kind: 'warning', text: 'blocked'};
export const restarted = {kind: 'warning', text: 'previous run failed'};

// failedRecently finds a crash loop, whose lease is held most of the time.
export const failedRecently = (run, time) => run && (run.leaseLost || run.exitStatus && !run.stopped) && Math.abs(time - run.finished) < 10 * minute;

// problemOf returns the kind and a short text for a job that is not running, or undefined if its last run succeeded or was stopped.
export function problemOf({run, once, latest}) {
  if (!latest) return run?.stopped && !once ? undefined : {kind: 'warning', text: 'no result'}; // services record stops too
  if (latest.leaseLost) return {kind: 'failed', text: 'lease lost'};
  if (latest.stopped) return undefined;
  if (latest.exitStatus) return {kind: 'failed', text: 'run failed'};
  return latest.terminated ? {kind: 'warning', text: 'left processes'} : undefined;
}

// jobFacts returns names and values for the panel. `problem` is from judge.
export function jobFacts({job, holder, shortHolder}, problem) {
  if (!job) return [];
  const {run, once, latest, unkillable} = job, facts = [['Once key', once], ['Cannot kill', unkillable]];
  if (problem && problem !== blocked && problem !== restarted && !latest) {
    const end = holder === 'evicted' ? 'was evicted' : `${shortHolder} stopped renewing`; // the placeholder of docs/operations/lease-history.md
    facts.push(['Last run', holder ? `${end} without a result` : 'released the lease, and recorded no result']);
  }
  if (!run) return facts;
  return [...facts,
    [latest ? 'Last run' : 'Earlier run', result(run)],
    ['Ran on', run.host],
    ['Started', `${clockTime(run.started)} UTC`],
    ['Finished', `${clockTime(run.finished)} UTC, after ${duration(run.finished - run.started)}`],
    ['Exit status', String(run.exitStatus)],
  ];
}

function result({leaseLost, stopped, terminated, exitStatus}) {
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
  const started = parseTime(record.started), finished = parseTime(record.finished), stopped = record.stopped ?? false;
  const valid = started && finished && Number.isSafeInteger(exitStatus) && exitStatus >= 0 &&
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

const parseTime = value => typeof value === 'string' && microTime.test(value) && Date.parse(value);

const shorten = text => text.length > 253 ? `${text.slice(0, 253)}…` : text;

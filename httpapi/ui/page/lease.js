// What the page knows of a lease. A time that is not set is undefined, because 0 is a time too.

import {parseJob} from './run.js';
import {addVersion} from './terms.js';
import {clockTolerance, nodeTime, parseTime, second} from './time.js';

// With client-go's defaults a holder gives up after this share of the duration: 10 s of 15 s.
export const riskAfter = 2 / 3;

const monitorLabel = 'leasehold/monitor';
const placeholder = 'evicted'; // as the Go constant lease.Placeholder

export const keyOf = ({metadata}) => `${metadata.namespace}/${metadata.name}`;

// nextLease returns the lease for an object of the API. It takes over the terms of `current`, the version known so far, if any. `source` is
// 'list' (versions in between may be missing), 'replay' (this is the next version) or 'live' (and it was written just now).
export function nextLease(current, object, source) {
  const next = parse(object);
  if (source !== 'list' && losesLabel(current, next, object.spec)) Object.assign(next, {monitor: current.monitor, labelLost: true});
  if (current?.uid !== next.uid) current = undefined;
  const consecutive = Boolean(current) && source !== 'list';
  Object.assign(next, clockOf(current, next, source === 'live'));
  next.renewed = next.renewTime === undefined ? undefined : next.renewTime - next.skew;
  next.acquired = next.acquireTime === undefined || next.evicted ? undefined : next.acquireTime - next.skew; // a placeholder inherits it
  if (current?.holder === next.holder) {
    const late = consecutive && next.renewTime - current.renewTime > current.lasts * riskAfter;
    next.renewedLate = late ? next.renewed : current.renewedLate;
  }
  const arrived = source === 'live' ? nodeTime() : undefined;
  next.holderWritten = writtenAt(object, 'holderIdentity') ?? arrived;
  next.renewalWritten = writtenAt(object, 'renewTime') ?? arrived;
  next.terms = current?.terms ?? [];
  addVersion(next.terms, next, consecutive);
  return next;
}

// withLostLabel returns a lease that the nodes still monitor without its label. If `current` is undefined, the lease was deleted.
export function withLostLabel(key, current, monitor) {
  const [namespace, name] = key.split('/');
  const lease = current ?? {...nextLease(undefined, {metadata: {namespace, name}}, 'list'), deleted: true};
  return {...lease, monitor, labelLost: true};
}

// losesLabel follows the node's metrics: a write that only removes the label ends the monitoring.
function losesLabel(current, next, spec = {}) {
  return current?.monitor && !next.labeled && (current.labelLost || current.spec !== JSON.stringify(spec));
}

function parse(object) {
  const {metadata, spec = {}} = object, key = keyOf(object), holder = spec.holderIdentity ?? '';
  const labels = Object.entries(metadata.labels ?? {}).map(([name, value]) => `${name}=${value}`);
  const acquireTime = parseTime(spec.acquireTime), renewTime = parseTime(spec.renewTime);
  const monitor = monitoringOf(metadata.labels?.[monitorLabel]), job = parseJob(metadata.annotations, acquireTime, holder);
  return {
    key, holder, labels, monitor, job,
    namespace: metadata.namespace,
    name: metadata.name,
    uid: metadata.uid,
    revision: Number(metadata.resourceVersion),
    shortHolder: holder.replace(/(.)_[0-9a-f-]{36}$/, '$1'), // electors add a UUID to the name of their host
    evicted: holder === placeholder,
    acquireTime, // by the holder's clock; acquired and renewed are by the node's
    renewTime: holder && !(renewTime >= acquireTime) ? acquireTime ?? renewTime : renewTime, // some locks write only acquireTime
    lasts: Math.max(0, spec.leaseDurationSeconds ?? 0) * second,
    transitions: spec.leaseTransitions ?? 0,
    labeled: metadata.labels?.[monitorLabel] !== undefined,
    spec: monitor && JSON.stringify(spec),
    searchText: [key, holder, job.run?.host ?? '', ...labels].join('\n').toLowerCase(),
  };
}

// monitoringOf returns 'true', 'job', or '' for a lease that is not monitored, like the Go function lease.MonitoringOf.
function monitoringOf(label) {
  if (label === undefined || label === 'false') return '';
  return label === 'job' ? 'job' : 'true';
}

// writtenAt returns when the manager of a field of the spec last wrote, by the node's clock and cut to whole seconds.
function writtenAt({metadata}, field) {
  return parseTime(metadata.managedFields?.find(({fieldsV1}) => fieldsV1?.['f:spec']?.[`f:${field}`])?.time);
}

// clockOf returns `skew`, how far the holder's clock is ahead of the node's, and whether that was `measured` by a write that was seen at
// once. The rules are those of the Go method leasestate.Clock.After.
function clockOf(current, next, live) {
  if (next.renewTime === undefined) return {skew: 0, measured: false};
  let {skew = 0, measured = false} = current ?? {};
  const ahead = next.renewTime - nodeTime();
  if (next.holder && next.renewTime !== current?.renewTime) {
    const renewal = current?.holder === next.holder && !(next.renewTime < current.renewTime);
    if (!renewal) [skew, measured] = [0, live];
    else if (live) [skew, measured] = [ahead, true];
  }
  skew = Math.max(skew, ahead);
  return {skew: Math.abs(skew) > clockTolerance ? skew : 0, measured};
}

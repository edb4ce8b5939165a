// Keeps a copy of the leases, by a list and then one watch after the other.

import {view} from './address.js';
import {explainFailure, get, leasesPath, watch, watchSeconds} from './api.js';
import {keyOf, nextLease, withLostLabel} from './lease.js';
import {readLostLabels} from './monitoring.js';
import {countRenewal, resetRate} from './rate.js';
import {nodeTime, second} from './time.js';

const maxSilence = 3.5 * second; // see watchSeconds
const maxRetryDelay = 4 * second;
const metricsLag = 1.5 * second; // the most by which a node's metrics are behind its leases

// Only this module writes feed.
export const feed = {
  namespace: '', // of the copy; '' for all
  leases: new Map(), // by namespace/name; a monitored lease stays after it is deleted
  // When the copy was last known to be complete, by the node's clock; 0 without a copy. Leases are judged at this time and not at the
  // present one, or a lost connection would make them all expire.
  asOf: 0,
  lists: 0, // how many were read; changes are missing before each
  notice: '', // why the copy is missing or old
};

let resourceVersion = ''; // of the copy; '' if a list is needed
let confirmed = 0; // when asOf was set, by the browser's clock
let caughtUp = false; // events arrive as they happen
let attempt = new AbortController();
let wake = () => {};

export const isLive = () => Date.now() - confirmed < maxSilence;

// follow runs until the node answers 401 or 403, and returns that error. It calls onProgress after each list and each watch, because a
// browser may run the timers of a hidden tab only once a minute.
export async function follow(onProgress) {
  for (let failures = 0; ; onProgress()) {
    if (feed.namespace !== (view.namespace ?? '')) forget();
    if (!feed.asOf) feed.notice ||= 'Connecting to the node…';
    const path = leasesPath(feed.namespace);
    attempt = new AbortController();
    try {
      if (!resourceVersion) {
        await list(path);
        onProgress();
        addLostLabels(feed.leases);
      }
      if (await applyChanges(path)) {
        failures = 0;
        continue;
      }
    } catch (error) {
      if ((error.code === 401 || error.code === 403) && feed.namespace === (view.namespace ?? '')) {
        forget();
        return error;
      }
      if (error.code === 410) resourceVersion = '';
      feed.notice = explain(error);
    }
    caughtUp = false;
    if (!attempt.signal.aborted) await sleep(Math.min(second / 4 * 2 ** failures++, maxRetryDelay));
  }
}

export function retryNow() {
  attempt.abort();
  wake();
}

async function list(path) {
  const leases = new Map(), query = {limit: 1000};
  let page, asOf;
  do {
    page = await get(path, query, attempt.signal);
    asOf ??= nodeTime(); // all pages show the state of the first
    for (const object of page.items) leases.set(keyOf(object), nextLease(feed.leases.get(keyOf(object)), object, 'list'));
    query.continue = page.metadata.continue;
    feed.notice = `Reading leases: ${leases.size} of ${leases.size + (page.metadata.remainingItemCount ?? 0)}`;
  } while (query.continue);
  resourceVersion = page.metadata.resourceVersion;
  feed.leases = leases;
  feed.lists++;
  resetRate(asOf);
  confirm(asOf);
}

// addLostLabels marks the leases that the node still monitors without a label. If the user may not read its metrics, the copy has only
// those that lose their label from now on.
async function addLostLabels(leases) {
  let lost;
  for (let delay = metricsLag; !lost; delay = maxRetryDelay) {
    await new Promise(resolve => setTimeout(resolve, delay));
    if (leases !== feed.leases) return;
    lost = await readLostLabels().catch(({code}) => code === 403 || code === 404 ? new Map() : undefined);
  }
  for (const [key, monitor] of lost) {
    const inView = !feed.namespace || key.startsWith(`${feed.namespace}/`), current = leases.get(key);
    if (inView && !current?.labeled) leases.set(key, withLostLabel(key, current, monitor));
  }
}

// applyChanges runs one watch, and returns whether the copy is complete at its end.
async function applyChanges(path) {
  const from = resourceVersion;
  let lastEvent = 0, bookmarked = false;
  for await (const {type, object} of watch(path, {resourceVersion}, attempt.signal)) {
    // After a pause of the node or the browser, even a bookmark may be old.
    if (lastEvent && Date.now() - lastEvent > maxSilence) return false;
    lastEvent = Date.now();
    caughtUp &&= isLive();
    if (type === 'BOOKMARK') caughtUp = bookmarked = true;
    else if (object) apply(type, object);
    if (object) resourceVersion = object.metadata.resourceVersion;
    if (caughtUp) confirm(nodeTime());
  }
  // A cluster that was set up anew has not reached this version, and sends nothing at all.
  if (!bookmarked && resourceVersion === from && Date.now() - lastEvent > (watchSeconds - 1) * second) await checkVersion(path);
  return bookmarked;
}

async function checkVersion(path) {
  const {metadata} = await get(path, {limit: 1}, attempt.signal);
  if (Number(metadata.resourceVersion) < Number(resourceVersion)) resourceVersion = '';
}

function apply(type, object) {
  const key = keyOf(object), current = feed.leases.get(key);
  if (type === 'DELETED') {
    if (current?.monitor) feed.leases.set(key, withLostLabel(key, undefined, current.monitor));
    else feed.leases.delete(key);
    return;
  }
  const next = nextLease(current, object, caughtUp ? 'live' : 'replay');
  if (current && next.renewTime !== undefined && next.renewTime !== current.renewTime) countRenewal(next.renewed);
  feed.leases.set(key, next);
}

function confirm(asOf) {
  confirmed = Date.now();
  feed.asOf = asOf;
  feed.notice = '';
}

function forget() {
  Object.assign(feed, {namespace: view.namespace ?? '', leases: new Map(), asOf: 0, notice: ''});
  resourceVersion = '';
  caughtUp = false;
}

function explain(error) {
  if (attempt.signal.aborted || error.code === 410) return 'Catching up.';
  return explainFailure(error);
}

function sleep(length) {
  return new Promise(resolve => {
    wake = resolve;
    setTimeout(resolve, length);
  });
}

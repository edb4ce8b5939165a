// Keeps a copy of the leases, by a list and then one watch after the other.

import {view} from './address.js';
import {get, leasesPath, watch, watchSeconds} from './api.js';
import {keyOf, nextLease} from './lease.js';
import {countRenewal, resetRate} from './rate.js';
import {nodeTime, second} from './time.js';

const maxSilence = 3.5 * second; // see watchSeconds
const maxRetryDelay = 4 * second;

// Only this module writes feed.
export const feed = {
  leases: new Map(), // by namespace/name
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

// follow runs until the node answers 401 or 403, and returns that error. It calls onList after each list.
export async function follow(onList) {
  const path = leasesPath(view.namespace ?? '');
  feed.notice = 'Connecting to the node…';
  for (let failures = 0; ;) {
    while (document.hidden) await sleep(maxRetryDelay);
    attempt = new AbortController();
    try {
      if (!resourceVersion) {
        await list(path);
        onList();
      }
      if (await applyChanges(path)) {
        failures = 0;
        continue;
      }
    } catch (error) {
      if (error.code === 401 || error.code === 403) {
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

// A hidden tab ends its watch, and catches up when it is shown.
document.addEventListener('visibilitychange', retryNow);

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
    feed.leases.delete(key);
    return;
  }
  const next = nextLease(current, object, caughtUp ? 'live' : 'replay');
  if (current && next.renewTime !== current.renewTime) countRenewal(next.renewed);
  feed.leases.set(key, next);
}

function confirm(asOf) {
  confirmed = Date.now();
  feed.asOf = asOf;
  feed.notice = '';
}

function forget() {
  Object.assign(feed, {leases: new Map(), asOf: 0, notice: ''});
  resourceVersion = '';
  caughtUp = false;
}

function explain(error) {
  if (attempt.signal.aborted || error.code === 410) return 'Catching up.';
  return error.code >= 400 ? `The node responded: ${error.message}.` : 'The node is not responding; try another node.';
}

function sleep(length) {
  return new Promise(resolve => {
    wake = resolve;
    setTimeout(resolve, length);
  });
}

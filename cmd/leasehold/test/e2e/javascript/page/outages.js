import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, inTab, isWatch, timed } from './browser.js';
import { follower, full, hold, overflowHistory, remove, restart, servers, signal, startLock } from './cluster.js';

const outage = (name, recover) => inTab(async (tab, page) => {
  const k = await follower(), seconds = full ? 30 : 3000;
  await hold('outage/lock', 'first');
  await tab.open('namespace=outage', servers[k]);
  const before = await hold('outage/lock', 'second', { seconds });
  await tab.sees('.holder', ['second']);
  const lists = tab.lists();
  signal(k, name);
  try {
    await timed(`from ${name} to the band`, () => tab.sees('#why', /^Not live: showing the state at/));
    if (full) await sleep(seconds * 1000);
    else await page.evaluate((skip) => { const { now } = Date; Date.now = () => now() + skip; }, seconds * 1000);
    await tab.drawn();
    await tab.sees('.state', ['on time']);
    await hold('outage/lock', 'third');
  } finally {
    await recover(k);
  }
  if (!full) await page.dispatchEvent('#again', 'click');
  await timed(`from the end of ${name} to live`, () => tab.sees('#why, .holder', ['third']));
  assert.ok(tab.watches().at(-1) >= Number(before.metadata.resourceVersion));
  assert.equal(tab.lists(), lists);
});

// While the tab's watches fail, a lease is deleted. `expire` makes the next watch fail, and may return the response for it.
const expiry = (expire) => inTab(async (tab, page) => {
  await hold('gone/deleted', 'a');
  await hold('gone/kept', 'a');
  await tab.open('namespace=gone');
  await tab.sees('#rows b', ['deleted', 'kept']);
  let cut = true, response;
  await page.route(isWatch, (route) => {
    if (cut) return route.abort();
    const once = response;
    response = undefined;
    return once ? route.fulfill(once) : route.continue();
  });
  await Promise.all([page.waitForEvent('requestfailed', (request) => isWatch(new URL(request.url()))), page.dispatchEvent('#again', 'click')]);
  const lists = tab.lists();
  await remove('gone/deleted');
  response = await expire();
  cut = false; // the page retries by itself; a click could abort that attempt
  await tab.sees('#rows b', ['kept']);
  await hold('gone/kept', 'b');
  await tab.sees('#why, .holder', ['b']);
  assert.equal(tab.lists(), lists + 1);
});

const slow = {
  'a lost quorum is named, also behind the load balancer': inTab(async (tab) => {
    await tab.open('', servers[0]);
    for (const k of [2, 3]) signal(k, 'SIGKILL');
    try {
      await tab.sees('#verdict', /cluster has no quorum/);
      await tab.sees('#why', /cluster has no quorum/);
    } finally {
      await Promise.all([2, 3].map(restart));
    }
    await tab.sees('#live', /^Live/);
  }),

  'the history says that a killed lock has expired': inTab(async (tab) => {
    await once(startLock('-n', 'killed', 'x', '--', 'true'), 'exit');
    const locks = [startLock('-n', 'killed', 'x', '--', 'sleep', '300')];
    try {
      await tab.open('namespace=killed&lease=killed/x');
      await tab.sees('.state', ['on time']);
      const killed = await tab.page.getAttribute('.holder', 'title');
      locks.push(startLock('-n', 'killed', 'x', '--', 'sleep', '300'));
      locks[0].kill('SIGKILL');
      await eventually(async () => assert.notEqual(await tab.page.getAttribute('.holder', 'title'), killed));
      await tab.sees('.ending', ['expired', 'released; succeeded']);
      await tab.page.reload();
      await tab.signIn();
      await tab.sees('.ending', ['expired', 'released; succeeded']);
    } finally {
      for (const lock of locks) lock.kill();
    }
  }),

  'time stands still while the node hangs': outage('SIGSTOP', (k) => signal(k, 'SIGCONT')),

  'a version that the cluster has not reached takes a new list': inTab(async (tab, page) => {
    await hold('anew/lock', 'a');
    await tab.load('namespace=anew');
    await tab.sees('#signintitle', ['Sign in']);
    const former = { metadata: { resourceVersion: '999999999' }, items: [] };
    await page.route(/limit=1000/, (route) => route.fulfill({ json: former }), { times: 1 });
    await tab.signIn();
    await tab.sees('#why, #rows b', ['lock']);
  }),
};

export default {
  ...full && slow,
  'time stands still while the node is stopped': outage('SIGTERM', restart),
  '410 as an event takes one list': expiry(overflowHistory),
  // Nodes send 410 only as an event.
  '410 as a status takes one list': expiry(() => ({ status: 410, json: {} })),

  'a failed request does not blame one node': inTab(async (tab, page) => {
    const message = 'read barrier: no quorum of the cluster responded in time: no leader is known';
    for (const [respond, wanted] of [
      [(route) => route.fulfill({ status: 503, json: { message } }), /^The cluster has no quorum, or the node is cut off/],
      [(route) => route.abort('connectionreset'), /^No response: the cluster has no quorum, or this address/], // as a load balancer does
    ]) {
      await page.route(/\/apis\/|\/v1\/members/, respond);
      await page.goto('about:blank');
      await tab.load();
      await tab.sees('#verdict', wanted);
      await tab.sees('#progress', wanted);
    }
  }),

  'a killed follower is named, and one watch follows the other': inTab(async (tab) => {
    const k = await follower();
    await tab.open();
    await tab.sees('#verdict', /can lose 1 of 3 voters/);
    signal(k, 'SIGKILL');
    try {
      const verdict = new RegExp(`^node-${k} does not respond; node-\\d leads. If one more fails, nothing can be renewed`);
      await timed('from killing a follower to its name', () => tab.sees('#verdict', verdict));
      await tab.sees('#members .expired', [`node-${k} does not respond`]);
    } finally {
      await restart(k);
    }
    await eventually(() => assert.ok(tab.watches().length > 1));
    await tab.sees('#live', /^Live/);
  }),
};

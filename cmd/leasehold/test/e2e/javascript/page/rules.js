// Cases of the page's modules that a live cluster gives only by luck or after a long time.

import assert from 'node:assert/strict';
import { inTab } from './browser.js';

// follow runs in the page. It takes versions as [source, holder, acquired, renewed], in seconds, of a lease that lasts 15 s.
async function follow({ versions, now }) {
  const { nextLease, judge } = await import('./lease.js'), { timeline } = await import('./timeline.js');
  const start = Date.UTC(2020, 0), stamp = (seconds) => seconds === null ? null : new Date(start + seconds * 1000).toISOString();
  Date.now = () => start + now * 1000;
  const lease = versions.reduce((current, [source, holderIdentity, acquired, renewed], resourceVersion) => nextLease(current, {
    metadata: { uid: 'u', resourceVersion },
    spec: { holderIdentity, acquireTime: stamp(acquired), renewTime: stamp(renewed), leaseDurationSeconds: 15 },
  }, source), undefined);
  const periods = timeline(lease.terms, [], Date.now()).reverse();
  return `${judge(lease, Date.now()).text}: ${periods.map(({ holder, from }) => `${(holder ?? '?') || '-'} ${(from - start) / 1000}`).join(', ')}`;
}

const cases = [
  ['a heartbeat that pauses', 41, [['list', 'a', null, 0], ['replay', 'a', null, 40]], 'renews late: a 0, - 15, a 40'],
  ['renewals that were missed', 41, [['list', 'a', 0, 0], ['list', 'a', 0, 40]], 'on time: a 0'],
  ['a change that was missed', 91, [['list', 'a', 0, 5], ['list', 'b', 80, 90]], 'on time: a 0, ? 5, b 80'],
  ['a lease that is given back', 9, [['list', 'a', 0, 0], ['replay', '', 5, 5]], 'released 4 s ago: a 0, - 5'],
  ['a clock that is behind', 105, [['list', 'a', 0, 0], ['live', 'a', 0, 5]], 'on time: a 100'],
  ['a clock that is ahead', 10, [['list', 'a', 100, 105]], 'on time: a 5'],
  ['an old lease that is imported', 60, [['live', 'a', 0, 5]], 'expired 40 s ago: a 0, - 20'],
  ['a clean hand-over', 9, [['list', 'a', 0, 0], ['replay', '', 5, 5], ['replay', 'b', 5.25, 5.25]], 'on time: a 0, b 5.25'],
  ['a hand-over without a time', 9, [['list', 'a', 0, 2], ['replay', '', 0, 2], ['replay', 'b', 5, 5]], 'on time: a 0, b 5'],
  ['a lock without renewTime', 5, [['list', 'a', 0, null]], 'on time: a 0'],
  ['such a lock after its time', 20, [['list', 'a', 0, null]], 'expired 5 s ago: a 0, - 15'],
  ['such a lock after an elector', 61, [['list', 'a', 0, 5], ['replay', 'b', 60, 5]], 'on time: a 0, - 20, b 60'],
  ['a lease without times', 0, [['list', 'a', null, null]], 'never renewed: '],
  ['a lease that is released without times', 0, [['list', '', null, null]], 'not held: '],
];

export default {
  'state and history follow from the versions': inTab(async (tab, page) => {
    await page.route('**/main.js', (route) => route.abort()); // or answers of the node would set the clock
    await tab.load();
    for (const [name, now, versions, wanted] of cases) {
      assert.deepEqual({ [name]: await page.evaluate(follow, { versions, now }) }, { [name]: wanted });
    }
  }),
};

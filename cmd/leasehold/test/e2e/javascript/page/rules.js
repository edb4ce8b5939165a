// Cases of the page's modules that a live cluster gives only by luck or after a long time.

import assert from 'node:assert/strict';
import { inTab } from './browser.js';
import { input } from './cluster.js';

// follow runs in the page. It takes versions as [source, holder, acquired, renewed], in seconds, of a lease that lasts 15 s.
async function follow({ versions, now }) {
  const { nextLease } = await import('./lease.js'), { judge } = await import('./state.js'), { timeline } = await import('./timeline.js');
  const start = Date.UTC(2020, 0), stamp = (seconds) => seconds === null ? null : new Date(start + seconds * 1000).toISOString();
  Date.now = () => start + now * 1000;
  const lease = versions.reduce((current, [source, holderIdentity, acquired, renewed], resourceVersion) => nextLease(current, {
    metadata: { uid: 'u', resourceVersion },
    spec: { holderIdentity, acquireTime: stamp(acquired), renewTime: stamp(renewed), leaseDurationSeconds: 15 },
  }, source), undefined);
  const periods = timeline(lease, [], Date.now()).reverse();
  return `${judge(lease, Date.now()).text}: ${periods.map(({ holder, from }) => `${(holder ?? '?') || '-'} ${(from - start) / 1000}`).join(', ')}`;
}

const cases = [
  ['a heartbeat that pauses', 41, [['list', 'a', null, 0], ['replay', 'a', null, 40]], 'renews late: a 0, - 15, a 40'],
  ['renewals that were missed', 41, [['list', 'a', 0, 0], ['list', 'a', 0, 40]], 'on time: a 0'],
  ['a change that was missed', 91, [['list', 'a', 0, 5], ['list', 'b', 80, 90]], 'on time: a 0, ? 5, b 80'],
  ['a lease that is given back', 9, [['list', 'a', 0, 0], ['replay', '', 5, 5]], 'last renewed 4 s ago: a 0, - 5'],
  ['a clock that is behind', 105, [['list', 'a', 0, 0], ['live', 'a', 0, 5]], 'on time: a 100'],
  ['a clock that is ahead', 10, [['list', 'a', 130, 135]], '2 min in the future: a 5'],
  ['an old lease that is imported', 60, [['live', 'a', 0, 5]], 'expired 40 s ago: a 0, - 20'],
  ['a clean hand-over', 9, [['list', 'a', 0, 0], ['replay', '', 5, 5], ['replay', 'b', 5.25, 5.25]], 'on time: a 0, b 5.25'],
  ['a hand-over without a time', 9, [['list', 'a', 0, 2], ['replay', '', 0, 2], ['replay', 'b', 5, 5]], 'on time: a 0, b 5'],
  ['a lock without renewTime', 5, [['list', 'a', 0, null]], 'on time: a 0'],
  ['such a lock after its time', 20, [['list', 'a', 0, null]], 'expired 5 s ago: a 0, - 15'],
  ['such a lock after an elector', 61, [['list', 'a', 0, 5], ['replay', 'b', 60, 5]], 'on time: a 0, - 20, b 60'],
  ['a lease without times', 0, [['list', 'a', null, null]], 'never renewed: '],
  ['a lease that is released without times', 0, [['list', '', null, null]], 'not held: '],
];

// judgeCase runs in the page. It takes a case of cmd/internal/testkit/leasecases.
async function judgeCase({ versions, now }) {
  const { nextLease } = await import('./lease.js'), { filtersOf, judge } = await import('./state.js'), { timeline } = await import('./timeline.js');
  let lease;
  for (const version of versions) {
    Date.now = () => Date.parse(version.at);
    lease = nextLease(lease, version.lease, lease ? 'live' : 'list');
  }
  const time = Date.parse(now), verdict = judge(lease, time);
  const filters = filtersOf(lease, verdict, time).filter((name) => name !== 'new');
  const history = timeline(lease, [], time).findLast(({ holder }) => holder)?.ending?.text;
  return { state: verdict.state, result: verdict.result, ui: [verdict.text, ...filters], history };
}

// firstEnding runs in the page. It takes versions from the node's history as [holder, renewed, written], in seconds. The holder's clock
// gave `renewed`, and the node's `written`, which is missing without managed fields.
async function firstEnding({ versions, source }) {
  const { nextLease } = await import('./lease.js'), { timeline } = await import('./timeline.js');
  const start = Date.UTC(2020, 0), stamp = (seconds) => new Date(start + seconds * 1000).toISOString();
  Date.now = () => start + 3600_000;
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
  const lease = versions.reduce((current, [holderIdentity, renewed, written], resourceVersion) => nextLease(current, {
    metadata: { uid: 'u', resourceVersion, managedFields: written === undefined ? [] : [{ time: stamp(written), fieldsV1 }] },
    spec: { holderIdentity, renewTime: stamp(renewed), leaseDurationSeconds: 15 },
  }, source), undefined);
  return timeline(lease, [], Date.now()).findLast(({ holder }) => holder).ending.text;
}

const pastEndings = [
  ['a takeover after the expiry', 'replay', [['a', 0], ['b', 15]], 'expired'],
  ['a takeover well before the expiry', 'replay', [['a', 0], ['b', 12]], 'taken away before it expired'],
  ['a takeover within the error of a clock', 'replay', [['a', 0], ['b', 14]], 'expired or taken away'],
  ['a patch without any time', 'replay', [['a', 0], ['evicted', 0]], 'expired or taken away'],
  ['a patch of a valid lease', 'replay', [['a', 0, 0], ['b', 0, 5]], 'taken away before it expired'],
  ['a patch of an expired lease', 'replay', [['a', 0, 0], ['evicted', 0, 15]], 'expired'],
  ['a successor whose clock is ahead', 'replay', [['a', 0, 0], ['b', 605, 5]], 'taken away before it expired'],
  ['a late successor whose clock is behind', 'replay', [['a', 0, 0], ['b', -580, 20]], 'expired'],
  ['a prompt successor whose clock is behind', 'replay', [['a', 0, 0], ['b', -585, 15]], 'expired or taken away'],
  ['a holder that is cleared without any time', 'replay', [['a', 0], ['', 0], ['b', 30]], 'released or cleared, possibly after it expired'],
  ['a valid holder that is cleared', 'replay', [['a', 0, 0], ['', 0, 5]], 'released, or cleared by another client'],
  ['versions that are missing', 'list', [['a', 0, 0], ['b', 60, 60]], 'not known how it ended'],
  ['a release after missing versions', 'list', [['a', 0, 0], ['', 5, 5]], 'not known how it ended'],
];

const withoutNode = (check) => inTab(async (tab, page) => {
  await page.route('**/main.js', (route) => route.abort()); // or answers of the node would set the clock
  await tab.load();
  await check(page);
});

export default {
  'state and history follow from the versions': withoutNode(async (page) => {
    for (const [name, now, versions, wanted] of cases) {
      assert.deepEqual({ [name]: await page.evaluate(follow, { versions, now }) }, { [name]: wanted });
    }
    for (const [name, source, versions, wanted] of pastEndings) {
      assert.deepEqual({ [name]: await page.evaluate(firstEnding, { versions, source }) }, { [name]: wanted });
    }
  }),

  'the page agrees with leases and the metrics': withoutNode(async (page) => {
    const found = {}, wanted = {};
    for (const { name, versions, now, state, result, ui, history } of input('cases.json')) {
      const verdict = await page.evaluate(judgeCase, { versions, now });
      found[name] = { ...verdict, history: history && verdict.history };
      wanted[name] = { state, result, ui, history };
    }
    assert.deepEqual(found, wanted);
  }),
};

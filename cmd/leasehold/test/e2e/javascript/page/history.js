import { setTimeout as sleep } from 'node:timers/promises';
import { inTab, timed } from './browser.js';
import { create, evict, full, hold, overflowHistory, remove, stamp } from './cluster.js';

const holders = '#periods li > :first-child', times = '#periods li > :last-child';

// secondsFrom returns functions for the time some seconds after a start, and for that time as the page shows it.
function secondsFrom(start) {
  const at = (seconds) => start - start % 1000 + seconds * 1000;
  return [at, (seconds) => stamp(at(seconds)).slice(11, 19)];
}

export default {
  'each holder is shown with its times, and nobody in between': inTab(async (tab) => {
    const [at, clock] = secondsFrom(Date.now() - (full ? 0 : 120_000));
    for (const [holder, ...renewals] of [['a', 0, 5, 10, 15], ['b', 20, 25, 30, 35], ['c', 40], ['d', 60]]) {
      for (const renewal of renewals) {
        await sleep(Math.max(0, at(renewal) - Date.now()));
        await hold('hands/lock', holder, { acquired: at(renewals[0]), renewed: at(renewal), seconds: holder === 'd' ? 3000 : 15 });
      }
    }
    await tab.load('lease=hands/lock');
    await tab.signIn();
    await timed('from signing in to the history', () => tab.sees(holders, ['d', 'nobody', 'c', 'b', 'a']));
    await tab.sees(times, [`${clock(60)} – now`, ...[[55, 60], [40, 55], [20, 40], [0, 20]].map((ends) => ends.map(clock).join(' – '))]);
    await hold('hands/lock', '', { renewed: Date.now() });
    await sleep(1500); // the page leaves out a hand-over of less than a second
    await hold('hands/lock', 'e');
    await tab.sees(holders, ['e', 'nobody', 'd', 'nobody', 'c', 'b', 'a']);
    await tab.sees('#periods .expired', ['nobody']);
    await tab.sees('.ending', ['released', 'expired', 'taken away before it expired', 'taken away before it expired']);
    await remove('hands/lock');
    await tab.sees('.ending', /^deleted\nreleased/);
  }),

  'an evicted holder keeps its term, also for a tab that is opened later': inTab(async (tab, page) => {
    await hold('evict/lock', 'stuck', { acquired: Date.now() - 2640_000, renewed: Date.now() - 1200_000 });
    await tab.open('namespace=evict&lease=evict/lock');
    await evict('evict/lock');
    for (const reload of [false, true]) {
      if (reload) await page.reload().then(() => tab.signIn());
      await tab.sees('#periods li > :not(:last-child)', /^evicted\n\d+ s\nstuck\n44 min\ntaken away before it expired$/);
      await tab.sees('.since, .state', /^\n?evicted, 30 min left$/);
    }
    await remove('evict/lock');
  }),

  'Events reach back beyond the watch history': inTab(async (tab) => {
    const [at, clock] = secondsFrom(Date.now() - 600_000);
    const { metadata: { uid } } = await hold('past/lock', 'a', { renewed: at(0) });
    await hold('past/lock', '<b>', { renewed: at(100) });
    await overflowHistory();
    await hold('past/lock', 'c', { renewed: at(200.5) });
    await hold('past/lock', 'd', { renewed: at(300) });
    const messages = { 0: 'a became leader', 50: 'something else', 100: '<b> became leader', 150: '<b> stopped leading', 200: 'c became leader' };
    for (const [second, message] of Object.entries(messages)) {
      await create('/api/v1/namespaces/past/events', {
        metadata: { name: `lock.${second}` },
        involvedObject: { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', namespace: 'past', name: 'lock', uid },
        type: 'Normal', reason: 'LeaderElection', message, count: 1, firstTimestamp: stamp(at(second)), lastTimestamp: stamp(at(second)),
      });
    }
    await tab.open('lease=past/lock');
    await tab.sees(holders, ['d', 'c', 'nobody', '<b>', 'a']);
    await tab.sees('#periods li:last-child span', ['a', 'at most 2 min', 'not known how it ended', `${clock(0)} – ${clock(100)}, from Events`]);
  }),
};

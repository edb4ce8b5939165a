// Leases with the label leasehold/monitor.

import { inTab } from './browser.js';
import { hold, remove } from './cluster.js';

const monitor = (value) => ({ labels: { 'leasehold/monitor': value } });

async function retire(key) {
  await hold(key, '', monitor('false'));
  await remove(key);
}

export default {
  'a deleted lease stays flagged until its monitoring is stopped': inTab(async (tab, page) => {
    await hold('deleted/leader', '', monitor('true'));
    await tab.open('namespace=deleted&lease=deleted/leader');
    await remove('deleted/leader');
    await tab.sees('[data-kind=vacant], .state', ['No holder 1', 'no holder: deleted']);
    await page.reload();
    await tab.signIn();
    await tab.sees('[data-kind=vacant], .state, #now', ['No holder 1', 'no holder: deleted', 'No holder: deleted']);
    await hold('deleted/leader', 'a');
    await tab.sees('[data-kind=vacant], .state', ['No holder 0', 'on time']);
    await hold('deleted/leader', '');
    await tab.sees('[data-kind=vacant]', ['No holder 1']);
    await retire('deleted/leader');
    await tab.sees('[data-kind=vacant], .state', ['No holder 0']);
  }),

  'a time in the future is no renewal': inTab(async (tab) => {
    await hold('future/leader', 'a', { renewed: Date.now() + 600_000, ...monitor('true') });
    await tab.open('namespace=future&lease=future/leader');
    await tab.sees('.risk .state, #now', ['10 min in the future', '10 min in the future']);
    await tab.sees('dt, dd', /Last renewal\nnot known/);
    await retire('future/leader');
  }),

  'a hidden tab counts in its title, without timers': inTab(async (tab, page) => {
    await hold('hidden/leader', 'a', monitor('true'));
    await page.addInitScript(() => { window.setInterval = () => {}; }); // a browser may run them once a minute
    await tab.load('namespace=hidden');
    await tab.signIn();
    await tab.sees('.holder', ['a']);
    await tab.setHidden(true);
    await hold('hidden/leader', '', monitor('true'));
    await tab.hasTitle(/^1 with no holder/);
    await retire('hidden/leader');
  }),
};

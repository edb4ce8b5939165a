import assert from 'node:assert/strict';
import { inTab } from './browser.js';
import { full, hold, remove } from './cluster.js';

const ago = (seconds) => Date.now() - seconds * 1000;

const nightly = {
  'a second click reverses the order, and empty cells stay last': inTab(async (tab, page) => {
    await hold('sorted/empty', '');
    await hold('sorted/new', 'a', { acquired: ago(60) });
    await hold('sorted/old', 'b', { acquired: ago(600) });
    await tab.open('namespace=sorted');
    for (const column of ['holder', 'since']) {
      for (const names of [['new', 'old', 'empty'], ['old', 'new', 'empty']]) {
        await page.click(`[data-sort=${column}]`);
        await tab.sees('#rows b', names);
      }
    }
  }),

  'a link scrolls to its row': inTab(async (tab, page) => {
    await Promise.all(Array.from({ length: 60 }, (_, i) => hold(`linked/lock-${10 + i}`, 'a')));
    await tab.open('namespace=linked&lease=linked/lock-60');
    await tab.sees('.open b', ['lock-60']);
    assert.ok(await page.$eval('.open', (row) => row.getBoundingClientRect().top > 0 && row.getBoundingClientRect().bottom <= innerHeight));
  }),
};

export default {
  ...full && nightly,
  'trouble comes first, by the clock of the node': inTab(async (tab, page) => {
    await hold('order/abandoned', 'a', { renewed: ago(300_000) });
    await hold('order/free', '');
    await hold('order/heartbeat', 'heartbeat', { acquired: null });
    await hold('order/held', 'a', { labels: { team: 'blue' } });
    await hold('order/lost', 'a', { renewed: ago(4000) });
    await hold('order/risky', 'a', { renewed: ago(2100) });
    await page.addInitScript(() => { const { now } = Date; Date.now = () => now() + 7_200_000; });
    await tab.open('namespace=order');
    await tab.sees('#rows b', ['risky', 'lost', 'held', 'heartbeat', 'free', 'abandoned']);
    await tab.sees('.state', /^\d+ min left\nexpired .*\non time\non time\nlast renewed .*\nexpired 3 days ago$/);
    await page.click('[data-kind=expired]');
    await tab.sees('#rows b', ['lost']);
    await page.fill('#find', 'BLUE order');
    await page.click('#showall');
    await page.fill('#find', 'BLUE order');
    await tab.sees('#rows b', ['held']);
  }),

  'a recent release is not unused, and an expired holder is not new': inTab(async (tab, page) => {
    await hold('counts/finished', '');
    await hold('counts/forgotten', '', { renewed: ago(90_000) });
    await hold('counts/abandoned', 'a', { renewed: ago(300_000) });
    await hold('counts/crashed', 'a', { renewed: ago(60), seconds: 15 });
    await hold('counts/elected', 'b');
    await tab.open('namespace=counts');
    await tab.sees('[data-kind=new], [data-kind=free]', ['New holder 1', 'Unused 2']);
    await tab.sees('#rows :has(> .since.new) b', ['elected']);
    await page.click('[data-kind=new]');
    await tab.sees('#rows b', ['elected']);
    await page.click('[data-kind=free]');
    await tab.sees('#rows b', ['forgotten', 'abandoned']);
    await remove('counts/crashed');
  }),

  'the button of a holder lists what it holds now': inTab(async (tab, page) => {
    for (const [name, holder] of Object.entries({ a: 'worker-7', b: 'worker-7', c: 'worker-70', 'worker-7': 'other' })) await hold(`same/${name}`, holder);
    await hold('same/expired', 'worker-7', { renewed: ago(300_000) });
    await tab.open('namespace=same&lease=same/a');
    await tab.sees('#same', ['Show all 2 that worker-7 holds']);
    await page.click('#same');
    await tab.sees('#rows b', ['a', 'b']);
    await page.click('#only');
    await tab.sees('#rows b', ['a', 'b', 'c', 'worker-7', 'expired']);
  }),

  'the namespace changes without another sign-in': inTab(async (tab, page) => {
    await hold('first/a', 'a');
    await hold('second/b', 'b');
    await tab.open('namespace=frist');
    await tab.sees('#noleases', /no leases in the namespace frist/);
    await page.fill('#scope', 'first');
    await tab.press('Enter');
    await tab.sees('#rows a', ['first/a']);
    await page.evaluate(() => { location.hash = 'namespace=second'; });
    await tab.sees('#rows a', ['second/b']);
    await page.goBack();
    await tab.sees('#rows a', ['first/a']);
    assert.equal(await page.inputValue('#scope'), 'first');
    await page.fill('#scope', '');
    await tab.press('Enter');
    await tab.sees('#rows a', /^(?!first\/)/m);
    await page.fill('#find', 'second/b');
    await tab.sees('#rows a', ['second/b']);
  }),

  'the keyboard is enough': inTab(async (tab, page) => {
    for (const name of ['one', 'pick-1', 'pick-2']) await hold(`keys/${name}`, 'a');
    await tab.open('namespace=keys');
    await page.keyboard.type('/pick');
    await tab.sees('#rows b', ['pick-1', 'pick-2']);
    await tab.press('ArrowDown', 'ArrowDown', 'Enter');
    await tab.sees('#leasename', ['keys/pick-2']);
    await tab.press('Escape');
    await tab.sees('#leasename', []);
    await tab.press('ArrowUp', 'Enter');
    await tab.sees('#leasename', ['keys/pick-1']);
    await page.goBack();
    await tab.sees('#leasename', []);
    await tab.sees(':focus', ['keys/pick-1']);
    await tab.press('Enter');
    await remove('keys/pick-1');
    await tab.sees('#now, #periods li > :first-child', ['Deleted', 'a']);
    await tab.sees('#rows b', ['pick-2']);
  }),

  'nothing scrolls sideways at 320 pixels': inTab(async (tab, page) => {
    const fits = async () => assert.deepEqual(await page.$$eval('html, #detail', (all) => all.map((e) => e.scrollWidth - e.clientWidth)), [0, 0]);
    const namespace = 'w'.repeat(63), key = `${namespace}/${'w'.repeat(253)}`;
    await hold(key, 'W'.repeat(500));
    await page.setViewportSize({ width: 320, height: 640 });
    await tab.load(`namespace=${namespace}`);
    await tab.sees('#signintitle', ['Sign in']);
    await fits();
    await tab.signIn();
    await tab.sees('#rows a', [key]);
    await fits();
    await tab.press('ArrowDown', 'Enter');
    await tab.sees('#leasename:focus', [key]);
    await fits();
    await page.goBack();
    await tab.sees('a:focus', [key]);
  }),
};

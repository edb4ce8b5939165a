import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { inTab, note, timed } from './browser.js';
import { call, create, full, leasesOf, stamp } from './cluster.js';

const count = 10_000, writers = 50;

const leaseOf = (i) => ({
  metadata: { name: `lock-${String(i).padStart(4, '0')}` },
  spec: { holderIdentity: `pod-${i}`, renewTime: stamp(Date.now()), leaseDurationSeconds: 3000 },
});

// renew renews 100 leases a second, for 20 s.
function renew() {
  return Promise.all(Array.from({ length: 2000 }, async (_, i) => {
    await sleep(10 * i);
    const lease = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', ...leaseOf(i) };
    await call('PATCH', `${leasesOf('many')}/${lease.metadata.name}?fieldManager=test&force=true`, lease);
  }));
}

// observe runs in the page, and records the longest task and the longest time from a key to its picture.
function observe() {
  window.longest = { longtask: 0, event: 0 };
  for (const type of Object.keys(longest)) {
    const record = (list) => { longest[type] = Math.max(longest[type], ...list.getEntries().map(({ duration }) => duration)); };
    new PerformanceObserver(record).observe({ type, durationThreshold: 16 });
  }
}

export default {
  'of 10,000 leases only those in sight are drawn': inTab(async (tab, page) => {
    await Promise.all(Array.from({ length: writers }, async (_, first) => {
      for (let i = first; i < count; i += writers) await create(leasesOf('many'), leaseOf(i));
    }));
    await timed('loading 10,000 leases', () => tab.open('namespace=many'));
    await tab.sees('[data-kind=all]', ['All 10,000']);
    await page.evaluate(observe);
    const renewing = full && renew();

    await tab.press('End');
    await tab.sees(':focus', ['many/lock-9999']);
    assert.ok(await page.$eval(':focus', (link) => link.getBoundingClientRect().bottom <= innerHeight));
    await tab.press('PageUp', 'Enter');
    await tab.sees('#leasename', ['many/lock-9984']);
    await page.evaluate(() => scrollTo(0, document.body.scrollHeight / 2));
    await tab.sees('#rows b', /lock-5005/);
    assert.ok(await page.locator('#rows > div').count() < 60);
    await tab.press('Escape');
    await tab.sees(':focus', ['many/lock-9984']);
    await page.keyboard.type('/pod-4711', { delay: full ? 150 : 0 });
    await tab.sees('#rows b', ['lock-4711']);

    await renewing;
    if (full) await tab.sees('#live', /^Live, [1-9][\d.]* renewals a second/);
    for (const [type, length] of Object.entries(await page.evaluate(() => longest))) note(`longest ${type} with 10,000 leases`, length);
  }),
};

import assert from 'node:assert/strict';
import { inTab } from './browser.js';
import { file, hold } from './cluster.js';

export default {
  'what users wrote stays text': inTab(async (tab, page) => {
    const markup = '<b>x</b><img src=x>';
    await assert.rejects(hold('text/a', 'a', { labels: { team: markup } }), /metadata.labels/);
    await hold('text/a', markup, { labels: { team: 'blue' } });
    await hold('text/b', markup);
    await tab.open('namespace=text&lease=text/a&sort=constructor');
    await tab.sees('.holder', [markup, markup]);
    await tab.sees('#facts dd', /^<b>x<\/b>.*team=blue/s);
    await tab.sees('#periods li > :first-child', [markup]);
    await tab.sees('#same', [`Show all 2 that ${markup} holds`]);
    await page.evaluate((lease) => { location.hash = new URLSearchParams({ namespace: 'text', lease }); }, `text/${markup}`);
    await tab.sees('#leasename, #now', [`text/${markup}`, 'There is no such lease']);
    assert.equal(await page.locator('img').count(), 0);
    await hold('text/b', 'a\u202eb');
    await tab.sees('.holder', /a\\u202eb/);
  }),

  'the policy forbids markup from strings': inTab(async (tab, page) => {
    await tab.load();
    page.removeAllListeners('console'); // this violation is wanted
    await assert.rejects(page.evaluate(() => { document.body.innerHTML = '<b>x</b>'; }), /TrustedHTML/);
  }),

  'the token is kept nowhere': inTab(async (tab, page) => {
    const token = file('admin.token');
    await tab.load();
    await tab.sees('#signin pre', /kubectl .*proxy/);
    await tab.signIn('wrong');
    await tab.sees('#signintitle', /rejects this token/);
    await tab.signIn('to…ken');
    await tab.sees('#signinwhy', /not a token/);
    await tab.signIn(` Bearer ${token} `);
    await tab.sees('#live', /^Live/);
    const places = {
      document: await page.content(),
      field: await page.inputValue('#token'),
      addresses: [page.url(), tab.requests],
      console: tab.logged,
      storage: await page.evaluate(() => [{ ...localStorage }, { ...sessionStorage }, document.cookie, history.state, window.name]),
      log: file('node-1/log'),
    };
    for (const [place, content] of Object.entries(places)) assert.ok(!JSON.stringify(content).includes(token), place);
    assert.deepEqual(await page.evaluate(() => indexedDB.databases()), []);
    await page.reload();
    await tab.sees('#signintitle', ['Sign in']);
    await tab.sees('#rows a', []);
  }),

  'list and watch in one namespace are enough': inTab(async (tab, page) => {
    await hold('team/lock', 'first');
    await hold('team/lock', 'second');
    await tab.load();
    await tab.signIn(file('user.token'));
    await tab.sees('#signinwhy', /"plain-user" cannot list resource "leases"/);
    await page.keyboard.type('team\n');
    await tab.sees('#rows a', ['team/lock']);
    await tab.sees('#verdict', /you need permission/);
    await page.click('#rows a');
    await tab.sees('#periods li > :first-child', ['second', 'first']);
    await tab.sees('#reach', /You may not list Events/);
    await page.evaluate(() => { location.hash = 'namespace=team&lease=text/a'; });
    await tab.sees('#now', ['Not shown, because it is outside the namespace team']);
  }),
};

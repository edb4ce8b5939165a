// Chromium, and a tab with the page in it.

import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { file, patience, servers } from './cluster.js';

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ['--disable-gpu', '--no-proxy-server'] });
const newContext = (options) => browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 1280, height: 720 }, ...options });
const shared = await newContext();

// inTab returns a check that gets a new tab. It also fails if a script throws, the policy is violated, or another origin is asked. With
// `options`, the tab has a browser context of its own.
export const inTab = (check, options) => async () => {
  const context = options ? await newContext(options) : shared;
  context.setDefaultTimeout(patience);
  const tab = new Tab(await context.newPage());
  try {
    await check(tab, tab.page);
    assert.deepEqual(tab.logged.filter((line) => !line.startsWith('Failed to load resource')), []);
    assert.deepEqual(tab.requests.filter(({ origin }) => !tab.origins.includes(origin)), []);
  } finally {
    await (options ? context : tab.page).close();
  }
};

class Tab {
  origins = [];
  requests = [];
  logged = [];

  constructor(page) {
    this.page = page;
    page.on('request', (request) => this.requests.push(new URL(request.url())));
    page.on('console', (message) => this.logged.push(message.text()));
    page.on('pageerror', (error) => this.logged.push(error.stack));
  }

  async load(fragment = '', server = servers[1]) {
    this.origins.push(server);
    await this.page.goto(`${server}/ui#${fragment}`);
  }

  async signIn(token = file('admin.token')) {
    await this.page.fill('#token', token);
    await this.page.keyboard.press('Enter');
  }

  async open(fragment, server) {
    await this.load(fragment, server);
    await this.signIn();
    await this.sees('#live', /^Live/);
  }

  // sees waits until the texts of the visible elements equal an array, or match an expression.
  sees(selector, wanted) {
    return eventually(async () => {
      const texts = await this.page.locator(selector).filter({ visible: true }).allTextContents();
      if (Array.isArray(wanted)) assert.deepEqual(texts, wanted);
      else assert.match(texts.join('\n'), wanted);
    });
  }

  hasTitle(wanted) {
    return eventually(async () => assert.match(await this.page.title(), wanted));
  }

  async press(...keys) {
    for (const key of keys) await this.page.keyboard.press(key);
  }

  // A headless browser never hides a tab by itself.
  setHidden(value) {
    return this.page.evaluate((value) => {
      Object.defineProperty(document, 'hidden', { value, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'));
    }, value);
  }

  // drawn waits until the page draws itself again, which it does once a second.
  async drawn() {
    await this.page.evaluate(() => { document.title = ''; });
    await eventually(async () => assert.ok(await this.page.title()));
  }

  lists() {
    return this.requests.filter(({ searchParams }) => searchParams.get('limit') === '1000').length;
  }

  // watches returns the versions from which the table's watches began.
  watches() {
    return this.requests.filter(isWatch).map(({ searchParams }) => Number(searchParams.get('resourceVersion')));
  }
}

export const isWatch = ({ searchParams }) => searchParams.has('watch') && !searchParams.has('fieldSelector');

export async function eventually(check) {
  for (const deadline = Date.now() + patience; ; await sleep(50)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

// note adds a measurement to the file LEASEHOLD_E2E_PAGE_TIMES, if that is set. No check asserts one.
export function note(what, milliseconds) {
  const path = process.env.LEASEHOLD_E2E_PAGE_TIMES;
  if (path) appendFileSync(path, `${what}: ${Math.round(milliseconds)} ms\n`);
}

export async function timed(what, action) {
  const began = performance.now();
  await action();
  note(what, performance.now() - began);
}

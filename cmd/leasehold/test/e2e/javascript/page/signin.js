// Signing in and out with each kind of credentials.

import assert from 'node:assert/strict';
import { createPrivateKey, sign } from 'node:crypto';
import { inTab } from './browser.js';
import { file, hold, input, remove, servers } from './cluster.js';

// idToken returns a token of the issuer in authentication.yaml.
function idToken(secondsLeft) {
  const claims = { iss: 'https://login.example.org', aud: 'leasehold', sub: 'alice', exp: Math.floor(Date.now() / 1000) + secondsLeft };
  const text = [{ alg: 'ES256' }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const key = createPrivateKey({ key: input('signing-key.json'), encoding: 'base64', format: 'der', type: 'pkcs8' });
  return `${text}.${sign('sha256', Buffer.from(text), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}

const clientCertificates = [{ origin: servers[1], cert: Buffer.from(file('admin.crt')), key: Buffer.from(file('admin.key')) }];

export default {
  'an OIDC token signs in, and the sign-out forgets it and the leases': inTab(async (tab, page) => {
    await hold('team/oidc', 'alice-1');
    await tab.load('namespace=team');
    await tab.sees('#signintitle, #signout', ['Sign in']);
    await tab.signIn(idToken(-3600));
    await tab.sees('#signintitle', /rejects this token/);
    await tab.signIn(idToken(3600));
    await tab.sees('#rows a', /team\/oidc/);

    await page.fill('#scope', 'other');
    await tab.press('Enter');
    await tab.sees('#signinwhy', /"oidc:alice" cannot list/);
    await page.goBack();
    await tab.sees('#signintitle, #rows a', /^team\//);

    await page.click('#signout');
    await tab.sees('#signintitle, #signout', ['Sign in']);
    await tab.hasTitle(/^Sign in/);
    assert.doesNotMatch(await page.content(), /team\/oidc|alice-1/);
    await remove('team/oidc');
  }),

  // Playwright turns off the back/forward cache, so the test sends the event of a page that returns from it.
  'a page that the browser has kept is no longer signed in': inTab(async (tab, page) => {
    await tab.open();
    await tab.sees('#live', /^Live/);
    await page.evaluate(() => dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true })));
    await tab.sees('#signintitle, #signout', ['Sign in']);
  }),

  'a certificate signs in, and the sign-out says that it cannot end that': inTab(async (tab, page) => {
    await hold('certified/lock', 'a');
    await tab.load('namespace=certified');
    await tab.sees('#rows a', ['certified/lock']);
    await tab.sees('#verdict', /^All members respond/);
    await page.click('#signout');
    await tab.sees('#notoken', /^You are still signed in/);
    await hold('certified/lock', 'b');
    await tab.sees('.holder', ['b']);
  }, { clientCertificates }),
};

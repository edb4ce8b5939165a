// Starts the page. feed.js keeps the leases up to date; the page is drawn from them once a second, and when the user acts.

import {onViewChange, view} from './address.js';
import {drawDetail, forgetDetail} from './detail.js';
import {$, setText} from './dom.js';
import {feed, follow, isLive, retryNow} from './feed.js';
import './keyboard.js';
import {followMembers} from './members.js';
import {drawNamespace} from './namespace.js';
import {drawRate} from './rate.js';
import {drawSignOut, signIn, skipSignIn} from './signin.js';
import {drawTable, releaseRows} from './table.js';
import {clockTime, second} from './time.js';

function draw() {
  $('main').hidden = $('rate').hidden = !feed.asOf;
  setText($('progress'), feed.asOf ? '' : feed.notice);
  drawBand();
  drawNamespace();
  drawSignOut(feed.asOf > 0);
  if (!feed.asOf) {
    forgetDetail();
    document.title = `${$('signin').hidden ? 'Not live' : 'Sign in'} – Leasehold`;
    return;
  }
  drawDetail(); // first, because it narrows the table
  drawTable();
  drawRate(feed.asOf, isLive());
}

// The band has no running seconds: a screen reader reads each change of it aloud.
function drawBand() {
  const stale = feed.asOf > 0 && !isLive();
  document.body.classList.toggle('stale', stale);
  $('stale').hidden = !stale;
  if (stale) setText($('why'), `Not live: showing the state at ${clockTime(feed.asOf)} UTC. ${feed.notice || 'Waiting for the node.'}`);
  document.body.style.setProperty('--band', `${$('stale').offsetHeight}px`);
}

// The first attempt has no token: a client certificate or kubectl proxy may supply the credentials.
async function run() {
  for (;;) {
    const signedIn = new AbortController();
    followMembers(signedIn.signal);
    const refusal = await follow(draw);
    signedIn.abort();
    const sent = signIn(refusal);
    draw();
    await sent;
  }
}

onViewChange(() => {
  if (feed.namespace !== (view.namespace ?? '')) {
    skipSignIn();
    retryNow();
  }
  releaseRows();
  draw();
});
$('again').addEventListener('click', retryNow);
document.addEventListener('visibilitychange', draw);
// A browser that freezes the tab to save power would leave an old count in the title.
document.addEventListener('freeze', () => { document.title = 'Paused – Leasehold'; });
setInterval(draw, second);
run();

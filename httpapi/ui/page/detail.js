// The panel of one lease: its facts, and who held it.

import {changeView, view} from './address.js';
import {$, fill, setText} from './dom.js';
import {feed, isLive} from './feed.js';
import {readReports, readTerms} from './history.js';
import {judge} from './lease.js';
import {jobFacts} from './run.js';
import {focusRow} from './table.js';
import {mergeTerms} from './terms.js';
import {clockTime, duration, second} from './time.js';
import {timeline} from './timeline.js';

let lease; // stays after it was deleted
let lastSeen = 0; // when it last existed
let past; // see readPast

export function drawDetail() {
  if (lease?.key !== view.lease) forgetDetail();
  const found = feed.leases.get(view.lease);
  if (found) {
    lease = found;
    lastSeen = feed.asOf;
    if (past?.uid !== lease.uid || past.lists !== feed.lists || isLive() && Date.now() > past.retryAt) readPast();
  }
  $('detail').hidden = !view.lease;
  $('known').hidden = !lease;
  setText($('leasename'), view.lease ?? '');
  drawState(found);
  if (!lease) return;
  drawFacts();
  drawPeriods(found);
}

export function forgetDetail() {
  past?.reading.abort();
  lease = past = undefined;
}

export function closeDetail() {
  const key = view.lease;
  changeView({lease: ''});
  focusRow(key);
}

async function readPast() {
  past?.reading.abort();
  const reading = new AbortController();
  past = {reading, uid: lease.uid, lists: feed.lists, reports: [], note: 'Reading the history…', retryAt: Infinity};
  const [terms, reports] = await Promise.allSettled([readTerms(lease, reading.signal), readReports(lease, reading.signal)]);
  if (reading.signal.aborted) return;
  mergeTerms(lease.terms, terms.value ?? []);
  past.reports = reports.value ?? [];
  const noEvents = {403: 'You may not list Events, which reach back an hour.', 404: 'This node stores no Events.'}[reports.reason?.code];
  const failure = terms.reason ?? (noEvents ? undefined : reports.reason);
  if (failure) {
    past.note = `Earlier holders may be missing: ${failure.message}.`;
    past.retryAt = Date.now() + 5 * second;
  } else {
    past.note = `A node keeps a few minutes of history. ${noEvents ?? 'Events reach back an hour, if the electors record them.'}`;
  }
  drawDetail();
}

function drawState(found) {
  const {kind, text} = found ? judge(found, feed.asOf) : {kind: '', text: lease ? 'deleted' : 'there is no such lease'};
  const left = kind === 'held' && found.lasts && found.renewed ? `, ${duration(found.renewed + found.lasts - feed.asOf)} left` : '';
  $('now').className = kind;
  setText($('now'), text[0].toUpperCase() + text.slice(1) + left);
}

function drawFacts() {
  const {holder, shortHolder, acquired, renewed, lasts, skew} = lease, pause = lease.terms.at(-1)?.longestPause;
  const facts = [
    ...jobFacts(lease, judge(lease, lastSeen).problem),
    ['Holder', holder || 'nobody'],
    ['Held since', holder && acquired && `${clockTime(acquired)} UTC`],
    ['Last renewal', renewed && `${clockTime(renewed)} UTC, ${duration(feed.asOf - renewed)} ago`],
    ['Lasts', lasts && `${duration(lasts)} from each renewal`],
    ['Longest pause', pause && `${(pause / second).toFixed(1)} s between renewals`],
    ['Its clock', skew && `${duration(Math.abs(skew))} ${skew > 0 ? 'ahead of' : 'behind'} the node's; corrected here`],
    ['Transitions', lease.transitions],
    ['Labels', lease.labels.join(', ')],
    ['Version', lease.revision],
    ['As YAML', `kubectl -n ${lease.namespace} get lease ${lease.name} -o yaml`],
  ];
  fill($('facts'), 'fact', facts.filter(([, value]) => value), ({children}, [name, value]) => {
    setText(children[0], name);
    setText(children[1], value);
  });
  const held = [...feed.leases.values()].filter(other => other.shortHolder === shortHolder).length;
  $('same').hidden = !holder || held < 2;
  setText($('same'), `Show all ${held} that ${shortHolder} holds`);
}

function drawPeriods(found) {
  const periods = timeline(lease.terms, past.reports, lastSeen);
  fill($('periods'), 'period', periods, ({children: [who, length, when]}, period) => {
    const {holder, from, to, openStart, openEnd, reported, givenBack} = period;
    const end = period === periods[0] && found && isLive() ? 'now' : clockTime(to);
    who.className = holder ? '' : holder === undefined ? 'unknown' : givenBack ? 'nobody' : 'nobody expired';
    setText(who, (holder ?? 'not known') || 'nobody');
    setText(length, `${openStart ? 'at least ' : ''}${openEnd ? 'at most ' : ''}${duration(to - from)}`);
    setText(when, `${clockTime(from)}${openStart ? ' or earlier' : ''} – ${end}${reported ? ', from Events' : ''}`);
  });
  setText($('reach'), `Times are UTC. ${past.note}`);
}

$('close').addEventListener('click', closeDetail);
$('same').addEventListener('click', () => changeView({find: lease.shortHolder, kind: '', lease: ''}));

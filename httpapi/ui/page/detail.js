// The panel of one lease: its facts, and who held it.

import {changeView, view} from './address.js';
import {$, fill, setText} from './dom.js';
import {feed, isLive} from './feed.js';
import {readReports, readTerms} from './history.js';
import {jobFacts} from './run.js';
import {judge, stateOf} from './state.js';
import {focusRow} from './table.js';
import {mergeTerms} from './terms.js';
import {clockTimes, duration, second} from './time.js';
import {timeline} from './timeline.js';

let lease; // stays after it was deleted
let lastSeen = 0; // when it last existed
let past; // see readPast

export function drawDetail() {
  if (lease?.key !== view.lease) forgetDetail();
  const row = feed.leases.get(view.lease), found = row && !row.deleted;
  if (found) {
    lease = row;
    lastSeen = feed.asOf;
    if (past?.uid !== lease.uid || past.lists !== feed.lists || isLive() && Date.now() > past.retryAt) readPast();
  }
  $('detail').hidden = !view.lease;
  $('known').hidden = !lease;
  setText($('leasename'), view.lease ?? '');
  drawState(row);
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

function drawState(row) {
  const {kind, text} = row ? judge(row, feed.asOf) : {kind: '', text: explainAbsence()};
  const left = kind === 'held' && row.lasts && row.renewed !== undefined ? `, ${duration(row.renewed + row.lasts - feed.asOf)} left` : '';
  $('now').className = kind;
  setText($('now'), text[0].toUpperCase() + text.slice(1) + left);
}

function explainAbsence() {
  if (lease) return 'deleted';
  const outside = feed.namespace && view.lease && !view.lease.startsWith(`${feed.namespace}/`);
  return outside ? `not shown, because it is outside the namespace ${feed.namespace}` : 'there is no such lease';
}

function drawFacts() {
  const {holder, shortHolder, acquired, renewed, lasts, skew} = lease, pause = lease.terms.at(-1)?.longestPause;
  const {state, result} = judge(lease, lastSeen);
  const unproven = state === 'unknown', [since, last] = clockTimes(acquired ?? renewed ?? 0, renewed ?? acquired ?? 0);
  const facts = [
    ...jobFacts(lease, result),
    ['Holder', holder || 'nobody'],
    ['Held since', holder && acquired !== undefined && !unproven && `${since} UTC`],
    ['Last renewal', renewed !== undefined && !unproven && `${last} UTC, ${duration(feed.asOf - renewed)} ago`],
    ['Last renewal', unproven && "not known: its time is in the future. Check the holder's clock"],
    ['Lasts', lasts && `${duration(lasts)} from each renewal`],
    ['Longest pause', pause && `${(pause / second).toFixed(1)} s between renewals`],
    ['Its clock', skew && !unproven && `${duration(Math.abs(skew))} ${skew > 0 ? 'ahead of' : 'behind'} the node's; corrected here`],
    ['Transitions', lease.transitions],
    ['Labels', lease.labels.join(', ')],
    ['Monitored', lease.labelLost && 'although it has lost the label leasehold/monitor'],
    ['Version', lease.revision],
    ['As YAML', `kubectl -n ${lease.namespace} get lease ${lease.name} -o yaml`],
  ];
  fill($('facts'), 'fact', facts.filter(([, value]) => value), ({children}, [name, value]) => {
    setText(children[0], name);
    setText(children[1], value);
  });
  const held = [...feed.leases.values()].filter(other => other.shortHolder === shortHolder && stateOf(other, feed.asOf) === 'held').length;
  $('same').hidden = !holder || held < 2;
  setText($('same'), `Show all ${held} that ${shortHolder} holds`);
}

function drawPeriods(found) {
  const periods = timeline(found ? lease : {...lease, deleted: true}, past.reports, lastSeen);
  fill($('periods'), 'period', periods, ({children: [who, length, how, when]}, period) => {
    const {holder, from, to, openStart, openEnd, atLeast, reported, givenBack, ending} = period;
    const [start, end] = clockTimes(from, to), lasting = period === periods[0] && found && isLive() && to >= lastSeen;
    who.className = holder ? '' : holder === undefined ? 'unknown' : givenBack ? 'nobody' : 'nobody expired';
    setText(who, (holder ?? 'not known') || 'nobody');
    setText(length, `${bound(openStart || atLeast, openEnd)}${duration(to - from)}`);
    how.classList.toggle('alarming', Boolean(ending?.alarming));
    setText(how, ending?.text ?? '');
    setText(when, `${start}${openStart ? ' or earlier' : ''} – ${lasting ? 'now' : end}${reported ? ', from Events' : ''}`);
  });
  setText($('reach'), `Times are UTC. ${past.note} A lease that was deleted and created again starts a new history.`);
}

function bound(mayBeLonger, mayBeShorter) {
  if (mayBeLonger) return mayBeShorter ? 'about ' : 'at least ';
  return mayBeShorter ? 'at most ' : '';
}

$('close').addEventListener('click', closeDetail);
$('same').addEventListener('click', () => changeView({holder: lease.shortHolder, find: '', kind: '', lease: ''}));

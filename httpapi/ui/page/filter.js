// The search field, the buttons with counts and the column heads: which leases the table shows, and in what order.

import {changeView, view} from './address.js';
import {$, setText} from './dom.js';
import {feed, isLive} from './feed.js';
import {filtersOf, judge, ranks, stateOf} from './state.js';

const compare = (a, b) => a < b ? -1 : a > b ? 1 : 0;

// Each column has the value to sort by. A cell is empty if that is undefined, and comes last in both directions.
const columns = new Map([
  ['state', ({rank}) => rank],
  ['name', ({lease}) => lease.key],
  ['holder', ({lease}) => lease.holder || undefined],
  ['since', ({lease}) => heldFor(lease, feed.asOf)],
]);

// heldFor returns undefined if the lease does not show since when it is held.
export function heldFor(lease, time) {
  const {holder, acquired, renewed, lasts} = lease;
  if (!holder || acquired === undefined || stateOf(lease, time) === 'unknown') return undefined;
  return (lasts ? Math.min(time, renewed + lasts) : time) - acquired;
}

// applyFilter draws the controls, and returns the keys of the matching leases in order.
export function applyFilter() {
  const counts = {all: feed.leases.size, vacant: 0, risk: 0, expired: 0, job: 0, new: 0, free: 0};
  const words = (view.find ?? '').toLowerCase().split(/\s+/), sort = sortOf(view.sort), matches = [];
  for (const lease of feed.leases.values()) {
    const verdict = judge(lease, feed.asOf), filters = filtersOf(lease, verdict, feed.asOf);
    for (const name of filters) counts[name]++;
    if (view.kind && !filters.includes(view.kind)) continue;
    if (view.holder && !(lease.shortHolder === view.holder && verdict.state === 'held')) continue;
    if (words.every(word => lease.searchText.includes(word))) matches.push({lease, rank: verdict.rank});
  }
  drawControls(counts, sort);
  return inOrder(matches, sort).map(({lease}) => lease.key);
}

// sortOf takes the name of a column, with a minus for the reverse order.
function sortOf(text = '') {
  const column = text.replace(/^-/, '');
  return columns.has(column) ? {column, direction: text === column ? 1 : -1} : {column: 'state', direction: 1};
}

function inOrder(matches, {column, direction}) {
  for (const match of matches) match.value = columns.get(column)(match);
  const byExpiry = (a, b) => column === 'state' && a.rank === ranks.expired ? b.lease.renewed - a.lease.renewed : 0;
  const emptyLast = (a, b) => (a.value === undefined) - (b.value === undefined);
  return matches.sort((a, b) => emptyLast(a, b) || direction * (compare(a.value, b.value) || byExpiry(a, b) || compare(a.lease.key, b.lease.key)));
}

function drawControls(counts, sort) {
  if ($('find').value !== (view.find ?? '')) $('find').value = view.find ?? '';
  $('only').hidden = !view.holder;
  setText($('only'), `Held by ${view.holder} ×`);
  for (const button of $('kinds').children) {
    const {kind} = button.dataset;
    setText(button.firstElementChild, counts[kind].toLocaleString('en'));
    button.className = counts[kind] ? kind : '';
    button.ariaPressed = kind === (view.kind ?? 'all');
  }
  const order = sort.direction > 0 ? 'ascending' : 'descending';
  for (const head of $('heads').children) head.ariaSort = head.firstElementChild.dataset.sort === sort.column ? order : null;
  const jobs = counts.job && `${counts.job} job problem${counts.job > 1 ? 's' : ''}`;
  const vacant = counts.vacant && `${counts.vacant} with no holder`;
  const news = isLive() ? [vacant, counts.risk && `${counts.risk} at risk`, counts.expired && `${counts.expired} expired`, jobs] : ['Not live'];
  document.title = [...news, 'Leasehold'].filter(Boolean).join(' – ');
}

$('find').addEventListener('input', () => changeView({find: $('find').value}));
$('showall').addEventListener('click', () => changeView({find: '', holder: '', kind: ''}));
$('only').addEventListener('click', () => changeView({holder: ''}));
for (const button of $('kinds').children) {
  button.addEventListener('click', () => changeView({kind: button.dataset.kind === 'all' ? '' : button.dataset.kind}));
}
for (const button of $('heads').querySelectorAll('button')) {
  button.addEventListener('click', () => {
    const {column, direction} = sortOf(view.sort), chosen = button.dataset.sort;
    changeView({sort: column === chosen && direction > 0 ? `-${chosen}` : chosen});
  });
}

// The search field, the buttons with counts and the column heads: which leases the table shows, and in what order.

import {changeView, view} from './address.js';
import {$, setText} from './dom.js';
import {feed, isLive} from './feed.js';
import {hasNewHolder, judge, ranks} from './lease.js';

const compare = (a, b) => a < b ? -1 : a > b ? 1 : 0;

const orders = new Map([
  ['state', (a, b) => a.rank - b.rank || (a.rank === ranks.expired ? b.lease.renewed - a.lease.renewed : 0)],
  ['name', () => 0],
  ['holder', (a, b) => compare(a.lease.holder, b.lease.holder)],
  ['since', (a, b) => b.lease.acquired - a.lease.acquired],
]);

// applyFilter draws the controls, and returns the keys of the matching leases in order.
export function applyFilter() {
  const counts = {all: feed.leases.size, held: 0, vacant: 0, risk: 0, expired: 0, failed: 0, warning: 0, job: 0, new: 0, released: 0, free: 0};
  const words = (view.find ?? '').toLowerCase().split(/\s+/), matches = [];
  for (const lease of feed.leases.values()) {
    const {kind, rank, problem} = judge(lease, feed.asOf), isNew = hasNewHolder(lease, feed.asOf);
    counts[kind]++;
    if (isNew) counts.new++;
    if (problem) counts.job++;
    const wanted = !view.kind || view.kind === kind || view.kind === 'new' && isNew || view.kind === 'job' && problem;
    if (wanted && words.every(word => lease.searchText.includes(word))) matches.push({lease, rank});
  }
  const sort = orders.has(view.sort) ? view.sort : 'state', order = orders.get(sort);
  drawControls(counts, sort);
  return matches.sort((a, b) => order(a, b) || compare(a.lease.key, b.lease.key)).map(({lease}) => lease.key);
}

function drawControls(counts, sort) {
  if ($('find').value !== (view.find ?? '')) $('find').value = view.find ?? '';
  setText($('only'), view.namespace ? `Only the namespace ${view.namespace}` : '');
  for (const button of $('kinds').children) {
    const {kind} = button.dataset;
    setText(button.firstElementChild, counts[kind].toLocaleString('en'));
    button.className = counts[kind] ? kind : '';
    button.ariaPressed = kind === (view.kind ?? 'all');
  }
  for (const head of $('heads').children) head.ariaSort = head.firstElementChild.dataset.sort === sort ? 'ascending' : null;
  const jobs = counts.job && `${counts.job} job problem${counts.job > 1 ? 's' : ''}`;
  const vacant = counts.vacant && `${counts.vacant} with no holder`;
  const news = isLive() ? [vacant, counts.risk && `${counts.risk} at risk`, counts.expired && `${counts.expired} expired`, jobs] : ['Not live'];
  document.title = [...news, 'Leasehold'].filter(Boolean).join(' – ');
}

$('find').addEventListener('input', () => changeView({find: $('find').value}));
$('showall').addEventListener('click', () => changeView({find: '', kind: ''}));
for (const button of $('kinds').children) {
  button.addEventListener('click', () => changeView({kind: button.dataset.kind === 'all' ? '' : button.dataset.kind}));
}
for (const button of $('heads').querySelectorAll('button')) {
  button.addEventListener('click', () => changeView({sort: button.dataset.sort}));
}

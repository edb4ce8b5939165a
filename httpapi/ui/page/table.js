// The table of leases. Only the rows in sight exist; padding takes the place of the others.

import {addressOf, changeView, view} from './address.js';
import {$, fromTemplate, printable, setText} from './dom.js';
import {feed} from './feed.js';
import {applyFilter, heldFor} from './filter.js';
import {hasNewHolder, judge, ranks} from './state.js';
import {duration, second} from './time.js';

const spareRows = 8; // above and below the window
const noLeases = 'There are no leases yet. The first client that elects a leader or sends a heartbeat creates one.';

const body = $('rows');
const rows = new Map(); // those that exist, by key
let keys = []; // of all rows, in order
let cursor = ''; // the key of the row that had the focus last
let revealed; // the open lease whose row was last scrolled into sight
let heldUntil = 0; // rows keep their places while the user may be aiming at one

export function drawTable() {
  const matches = applyFilter();
  if (Date.now() >= heldUntil || !keys.length) keys = matches;
  drawRows();
  revealOpenRow();
  $('table').ariaRowCount = keys.length + 1;
  $('nomatch').hidden = keys.length > 0 || !feed.leases.size;
  $('noleases').hidden = feed.leases.size > 0;
  setText($('noleases'), feed.namespace ? `There are no leases in the namespace ${feed.namespace}. Check its spelling.` : noLeases);
}

// revealOpenRow scrolls to the lease that a link has opened.
function revealOpenRow() {
  if (view.lease === revealed || view.lease && !keys.includes(view.lease)) return;
  revealed = view.lease;
  if (!revealed || revealed === cursor) return;
  scrollToRow(revealed);
  drawRows();
}

export function releaseRows() {
  heldUntil = 0;
}

function holdRows() {
  heldUntil = Date.now() + 3 * second;
}

// moveFocus moves the focus by a number of rows, at most to the first or last one.
export function moveFocus(by) {
  focusRow(keys[Math.max(0, Math.min(keys.length - 1, keys.indexOf(cursor) + by))]);
}

// focusRow scrolls a row into sight, and gives it the focus.
export function focusRow(key) {
  if (!keys.includes(key)) return;
  scrollToRow(key);
  holdRows();
  drawRows();
  rows.get(key)?.querySelector('a').focus({preventScroll: true});
}

function scrollToRow(key) {
  const height = rowHeight(), top = body.getBoundingClientRect().top + keys.indexOf(key) * height;
  const highest = $('stale').offsetHeight + $('heads').offsetHeight + height, lowest = innerHeight - 2 * height;
  scrollBy(0, top - Math.max(highest, Math.min(lowest, top)));
  cursor = key;
}

// The style sheet sets the least height of the body to that of a row.
const rowHeight = () => parseFloat(getComputedStyle(body).minHeight);

function drawRows() {
  if ($('main').hidden) return;
  keys = keys.filter(key => feed.leases.has(key));
  const height = rowHeight();
  body.style.height = `${keys.length * height}px`;
  const count = Math.ceil(innerHeight / height) + 2 * spareRows;
  const first = Math.max(0, Math.min(keys.length - count, Math.floor(-body.getBoundingClientRect().top / height) - spareRows));
  body.style.paddingTop = `${first * height}px`;
  const visible = keys.slice(first, first + count);
  placeRows(visible);
  const tabStop = rows.has(cursor) ? cursor : visible[0];
  visible.forEach((key, i) => drawRow(rows.get(key), feed.leases.get(key), first + i, key === tabStop));
  markCutHolders();
}

function placeRows(visible) {
  const focused = document.activeElement;
  for (const [key, row] of rows) {
    if (visible.includes(key)) continue;
    row.remove();
    rows.delete(key);
  }
  visible.forEach((key, i) => {
    if (!rows.has(key)) rows.set(key, fromTemplate('row'));
    if (body.children[i] !== rows.get(key)) body.insertBefore(rows.get(key), body.children[i] ?? null);
  });
  if (focused !== document.activeElement && body.contains(focused)) focused.focus({preventScroll: true}); // a moved row loses the focus
}

function drawRow(row, lease, index, isTabStop) {
  const [{firstElementChild: link}, holder, since, renewal] = row.children, {kind, rank, text, problem} = judge(lease, feed.asOf);
  row.className = `${rank === ranks.abandoned ? 'old' : kind}${lease.key === view.lease ? ' open' : ''}`;
  row.dataset.key = link.title = lease.key;
  row.ariaRowIndex = index + 2; // the heads are row 1
  link.href = addressOf({lease: lease.key});
  link.tabIndex = isTabStop ? 0 : -1;
  setText(link.firstElementChild, `${lease.namespace}/`);
  setText(link.lastElementChild, lease.name);
  const host = !lease.holder && problem && lease.job.latest?.host, who = host ? `ran on ${host}` : lease.shortHolder;
  holder.title = printable(lease.holder || who);
  holder.dataset.end = /.{0,6}$/su.exec(printable(who))[0];
  holder.classList.toggle('former', Boolean(host));
  setText(holder.firstElementChild, who);
  const held = heldFor(lease, feed.asOf);
  setText(since, held === undefined ? '' : duration(held));
  since.classList.toggle('new', hasNewHolder(lease, feed.asOf));
  setText(renewal, text);
}

// The names of pods differ at the end, so the style sheet repeats the end of a name that is cut. Measuring all first takes one layout.
function markCutHolders() {
  const cells = [...body.querySelectorAll('.holder')];
  const cut = cells.map(cell => cell.firstElementChild.scrollWidth > cell.clientWidth);
  cells.forEach((cell, i) => cell.classList.toggle('cut', cut[i]));
}

body.addEventListener('click', event => {
  const row = event.target.closest('[data-key]');
  if (!row || event.ctrlKey || event.metaKey || event.shiftKey) return; // a new tab, as for any link
  event.preventDefault();
  if (event.detail && String(getSelection())) return; // the pointer selected text
  cursor = row.dataset.key;
  changeView({lease: cursor});
  if (getComputedStyle($('detail')).position === 'fixed') $('leasename').focus(); // the panel covers the table
});
body.addEventListener('focusin', ({target}) => { cursor = target.closest('[data-key]').dataset.key; });
body.addEventListener('pointermove', holdRows);
addEventListener('popstate', () => { if (!view.lease) focusRow(cursor); });
addEventListener('resize', drawRows);
addEventListener('scroll', () => {
  holdRows();
  drawRows();
});

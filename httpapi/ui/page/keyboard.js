// The keys of the page. Enter needs no code: each row has a link.

import {view} from './address.js';
import {closeDetail} from './detail.js';
import {$} from './dom.js';
import {moveFocus} from './table.js';

const moves = {ArrowDown: 1, ArrowUp: -1, PageDown: 15, PageUp: -15, Home: -Infinity, End: Infinity};

addEventListener('keydown', event => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing || $('main').hidden || event.target === $('scope')) return;
  const {key, target} = event, typing = target === $('find');
  if (key === 'Escape' && view.lease) closeDetail();
  else if (typing && (key === 'ArrowDown' || key === 'Enter')) moveFocus(moves.Home);
  else if (!typing && key === '/') $('find').focus();
  else if (!typing && key in moves && !$('detail').contains(target)) moveFocus(moves[key]);
  else return;
  event.preventDefault();
});

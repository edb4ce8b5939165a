// The field that limits the page to one namespace.

import {changeView, view} from './address.js';
import {$} from './dom.js';

let shown; // the namespace that was last written into the field

// drawNamespace leaves alone what the user is typing.
export function drawNamespace() {
  if (shown === (view.namespace ?? '')) return;
  shown = $('scope').value = view.namespace ?? '';
}

$('scope').addEventListener('change', () => {
  if ($('scope').reportValidity()) changeView({namespace: $('scope').value, lease: ''});
});

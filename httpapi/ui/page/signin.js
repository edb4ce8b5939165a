// The form for a token and a namespace, and the sign-out. The token's field is no password field, so that browsers do not offer to save it.

import {changeView, view} from './address.js';
import {setToken} from './api.js';
import {$, setText} from './dom.js';

let hasToken = false;
let close = () => {}; // the form

// signIn shows the form for a 401 or a 403, and resolves when the user has sent it.
export function signIn(refusal) {
  const [title, reason] = explain(refusal);
  setText($('signintitle'), title);
  setText($('signinwhy'), reason);
  $('token').required = refusal.code === 401;
  $('token').placeholder = hasToken && refusal.code === 403 ? 'the same as before' : '';
  $('namespace').value = view.namespace ?? '';
  $('signin').hidden = false;
  $(hasToken && refusal.code === 403 ? 'namespace' : 'token').focus();
  return new Promise(resolve => {
    close = () => {
      $('signin').hidden = true;
      resolve();
    };
  });
}

// skipSignIn closes the form, to try another namespace with the same credentials.
export function skipSignIn() {
  close();
}

export function drawSignOut(signedIn) {
  $('signout').hidden = !signedIn && !hasToken;
  if (hasToken || !signedIn) $('notoken').hidden = true;
}

function explain({code, message}) {
  if (code === 403) return ['No permission to read these leases', `${message}. Enter another token, or a namespace that you may read.`];
  if (hasToken) return ['The node rejects this token', 'It may be incomplete or expired.'];
  return ['Sign in', 'You need permission to list and watch leases.'];
}

// takeToken empties the field, and returns false if its content cannot be a token.
function takeToken() {
  const token = $('token').value.replace(/^\s*Bearer\s/i, '').replace(/\s/g, ''); // terminals break long lines
  $('token').value = '';
  if (/[^!-~]/.test(token)) {
    setText($('signinwhy'), 'This is not a token: it has characters other than printable ASCII.');
    return false;
  }
  if (token) {
    setToken(token);
    hasToken = true;
  }
  return true;
}

$('signin').addEventListener('submit', event => {
  event.preventDefault();
  if (!takeToken()) return;
  close();
  changeView({namespace: $('namespace').value});
});

// A reload drops the token and all that was read with it. A page can neither revoke a token nor make the browser forget a certificate.
$('signout').addEventListener('click', () => {
  if (hasToken) location.reload();
  else $('notoken').hidden = !$('notoken').hidden;
});

// The browser may keep a page that the user has left, and show it again after Back, even after a sign-out in a later one.
addEventListener('pageshow', ({persisted}) => {
  if (!persisted || !hasToken) return;
  setToken('');
  document.body.hidden = true;
  location.reload();
});

// Reads from the node. An error that the node sent has its HTTP status as `code`.

import {second, setNodeTime} from './time.js';

const requestTimeout = 20 * second;

// Watches are short. The node sends a bookmark 1 s after the start and 2 s before the end, so a healthy watch is never silent for more than
// 2 s. And no tab keeps one of the six connections that a browser allows for an origin.
export const watchSeconds = 5;

let token = ''; // leaves this module in the Authorization header only

export function setToken(next) {
  token = next;
}

export function leasesPath(namespace) {
  return `/apis/coordination.k8s.io/v1/${namespace && `namespaces/${encodeURIComponent(namespace)}/`}leases`;
}

export async function get(path, query, signal) {
  return (await request(path, query, signal)).json();
}

export async function getText(path) {
  return (await request(path, {}, new AbortController().signal)).text();
}

// watch yields the events of one watch, after an event of the type OPENED. It throws those of the type ERROR.
export async function* watch(path, query, signal) {
  const answer = await request(path, {watch: true, allowWatchBookmarks: true, timeoutSeconds: watchSeconds, ...query}, signal);
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    yield {type: 'OPENED'};
    for (let rest = ''; ;) {
      const {value, done} = await reader.read();
      if (done) return;
      const lines = (rest + value).split('\n');
      rest = lines.pop();
      for (const line of lines.filter(Boolean)) {
        const event = JSON.parse(line);
        if (event.type === 'ERROR') throw statusError(event.object);
        yield event;
      }
    }
  } finally {
    reader.cancel().catch(() => {}); // frees the connection; fails if that is broken already
  }
}

async function request(path, query, signal) {
  const sent = Date.now();
  // Without pretty=false the node indents its answers to browsers. The relative address works below the prefix of a reverse proxy.
  const answer = await fetch(`..${path}?${new URLSearchParams({...query, pretty: false})}`, {
    headers: token ? {Authorization: `Bearer ${token}`} : {},
    cache: 'no-store',
    redirect: 'error',
    signal: AbortSignal.any([signal, AbortSignal.timeout(requestTimeout)]),
  });
  setNodeTime(answer.headers.get('Date'), sent);
  if (answer.ok) return answer;
  const {message} = await answer.json().catch(() => ({}));
  throw statusError({code: answer.status, message});
}

function statusError({code, message = `status ${code}`}) {
  if (code !== 503) return Object.assign(new Error(message), {code});
  // The message of a 503 is a long chain of causes, with the root at its end.
  return Object.assign(new Error(message.split(': ').at(-1)), {code, noQuorum: message.includes('no quorum')});
}

// explainFailure returns a sentence about a failed request. A load balancer closes new connections while no node is ready, so the browser
// cannot tell a lost quorum from a node or a network that is down.
export function explainFailure({code, message, noQuorum}) {
  if (noQuorum) return 'The cluster has no quorum, or the node is cut off from it.';
  if (code >= 400) return `The node responded: ${message}.`;
  return 'No response: the cluster has no quorum, or this address cannot be reached. Run "leasehold status" to see which.';
}

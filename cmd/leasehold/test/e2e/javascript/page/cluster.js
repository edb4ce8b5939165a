// The cluster of `leasehold dev` that the page looks at.

import { execFile, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import https from 'node:https';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

const dir = process.env.LEASEHOLD_DEV_DIR;

export const patience = 60_000;
export const full = process.env.LEASEHOLD_E2E_PAGE === 'full';
export const file = (name) => readFileSync(`${dir}/${name}`, 'utf8').trim();
export const input = (name) => JSON.parse(readFileSync(`${process.env.LEASEHOLD_E2E_PAGE_INPUTS}/${name}`)); // see writePageInputs

// The balancer, then node 1 and so on.
export const servers = file('kubeconfig').match(/https:\/\/127\.0\.0\.1:\d+/g);

const agent = new https.Agent({ ca: file('ca.crt'), keepAlive: true });
const authorization = `Bearer ${file('admin.token')}`;

const patchType = (body) => Array.isArray(body) ? 'application/json-patch+json' : 'application/apply-patch+yaml';

// call asks node 1, which no check stops while it writes. All calls may be repeated, and are during an election.
export async function call(method, path, body, done = []) {
  const headers = { authorization, 'content-type': method === 'PATCH' ? patchType(body) : 'application/json' };
  for (const deadline = Date.now() + patience; ; await sleep(100)) {
    try {
      const answer = await new Promise((resolve, reject) => {
        https.request(servers[1] + path, { method, agent, headers }, resolve).on('error', reject).end(JSON.stringify(body));
      });
      const value = await json(answer);
      if (answer.statusCode < 300 || done.includes(answer.statusCode)) return value;
      throw Object.assign(new Error(`${method} ${path}: ${value.message}`), { final: answer.statusCode < 429 });
    } catch (error) {
      if (error.final || Date.now() > deadline) throw error;
    }
  }
}

export const leasesOf = (namespace) => `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
export const stamp = (time) => new Date(time).toISOString().replace('Z', '000Z');
export const create = (path, object) => call('POST', path, object, [409]);

// hold creates or changes the lease namespace/name.
export function hold(key, holderIdentity, { renewed = Date.now(), acquired = renewed, seconds = 3000, ...metadata } = {}) {
  const [namespace, name] = key.split('/');
  return call('PATCH', `${leasesOf(namespace)}/${name}?fieldManager=test`, {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name, ...metadata },
    spec: { holderIdentity, acquireTime: acquired === null ? undefined : stamp(acquired), renewTime: stamp(renewed), leaseDurationSeconds: seconds },
  });
}

// evict patches a lease as the documentation says for a stuck holder.
export function evict(key) {
  const [namespace, name] = key.split('/');
  return call('PATCH', `${leasesOf(namespace)}/${name}?fieldManager=kubectl-patch`, [{ op: 'replace', path: '/spec/holderIdentity', value: 'evicted' }]);
}

export const startLock = (...args) => spawn(process.env.LEASEHOLD, ['lock', '--kubeconfig', `${dir}/kubeconfig`, ...args], { stdio: 'ignore' });

export function remove(key) {
  const [namespace, name] = key.split('/');
  return call('DELETE', `${leasesOf(namespace)}/${name}`, undefined, [404]);
}

// overflowHistory writes until node 1 has forgotten all changes so far.
export async function overflowHistory() {
  const status = () => call('GET', '/leasehold/v1/status');
  const { metadata } = await hold('filler/filler', 'filler');
  while ((await status()).oldestRevision <= Number(metadata.resourceVersion)) {
    await hold('filler/filler', 'filler', { annotations: { filler: 'x'.repeat(200_000) } });
  }
  await remove('filler/filler');
}

// follower returns the number of a follower other than node 1.
export async function follower() {
  return (await call('GET', '/leasehold/v1/status')).leader === 'node-2' ? 3 : 2;
}

export const signal = (k, name) => process.kill(Number(file(`node-${k}/pid`)), name);
export const restart = (k) => promisify(execFile)(process.env.LEASEHOLD, ['dev', 'restart', String(k), '--dir', dir]);

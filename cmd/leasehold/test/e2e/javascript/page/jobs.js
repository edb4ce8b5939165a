import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { inTab } from './browser.js';
import { hold, remove, stamp } from './cluster.js';

const { LEASEHOLD, LEASEHOLD_DEV_DIR } = process.env;
const lock = (name, script) => spawnSync(LEASEHOLD, ['lock', '--kubeconfig', `${LEASEHOLD_DEV_DIR}/kubeconfig`, '-n', 'jobs', name, '--', 'sh', '-c', script]).status;

const began = Date.now() - 600_000;
const record = (fields) => JSON.stringify({ host: 'host2', started: stamp(began), finished: stamp(began + 60_000), exitStatus: 0, ...fields });
const recorded = (key, holder, text, more) => hold(key, holder, { renewed: began, annotations: { 'leasehold/last-run': text }, ...more });

export default {
  'a job that did not succeed stands out': inTab(async (tab, page) => {
    assert.deepEqual([lock('failed', 'exit 3'), lock('good', 'true')], [3, 0]);
    await recorded('jobs/lost', '', record({ exitStatus: 75, leaseLost: true }));
    await recorded('jobs/untidy', '', record({ terminated: true }));
    await recorded('jobs/died', 'host3', record(), { renewed: began + 120_000, seconds: 15 });
    await recorded('jobs/cleared', '', record(), { renewed: began + 120_000 });
    await recorded('jobs/running', 'host3', record({ exitStatus: 1, finished: stamp(began - 1000) }), { renewed: Date.now() });
    await hold('jobs/old', 'host3', { renewed: began - 3e8, annotations: { 'leasehold/once': 'monday' } });
    await tab.open('namespace=jobs');
    await tab.sees('#rows b', ['died', 'old', 'failed', 'lost', 'cleared', 'untidy', 'running', 'good']);
    await tab.sees('.state', /^expired .*\nexpired 3 days ago\nrun failed .*\nlease lost .*\nno result .*\nleft processes .*\non time\nreleased .*$/);
    await tab.sees('[data-kind=job], [data-kind=free]', ['Job problems 6', 'Unused 0']);
    assert.match(await page.title(), /6 job problems/);
    for (const [name, facts] of Object.entries({
      failed: /Last run\nexited with status 3\n/,
      good: /Last run\nsucceeded\n.*Exit status\n0/s,
      lost: /Last run\nlost the lease and was terminated\nRan on\nhost2\n.*after 60 s/s,
      untidy: /status 0, but left processes that were terminated/,
      died: /Last run\nhost3 stopped renewing without a result\nEarlier run\nsucceeded/,
      cleared: /recorded no result\nEarlier run/,
      running: /^Earlier run\nexited with status 1/,
      old: /Once key\nmonday\nLast run\nhost3 stopped/,
    })) {
      await page.click(`[data-key="jobs/${name}"]`);
      await tab.sees('dt, dd', facts);
    }
    const ago = (hours) => stamp(Date.now() - hours * 3600_000);
    await recorded('jobs/old', 'host3', record({ started: ago(13), finished: ago(11) }), { renewed: began - 3e8 });
    await tab.sees('dt, dd', /Started\n\d{4}-.*\nFinished\n\d{4}-/); // both have a date if one needs it
    await page.fill('#find', 'host2 lost');
    await tab.sees('.holder', ['ran on host2']);
    await page.fill('#find', '');
    await page.click('[data-kind=job]');
    assert.equal(lock('failed', 'true'), 0);
    await tab.sees('#rows b', ['died', 'old', 'lost', 'cleared', 'untidy']);
    for (const name of ['died', 'lost', 'cleared', 'old', 'untidy']) await remove(`jobs/${name}`);
  }),

  'a lease that needs a holder, a stop and a crash loop are told apart': inTab(async (tab, page) => {
    const monitor = (value) => ({ labels: { 'leasehold/monitor': value } }), stop = record({ exitStatus: 143, stopped: true });
    await hold('work/dead', 'host1', { renewed: began - 3e8, ...monitor('true') });
    await recorded('work/down', '', stop, monitor('typo'));
    await hold('work/led', 'host1', monitor('true'));
    await recorded('work/job', '', record(), monitor('job'));
    await recorded('work/stopped', '', stop, monitor('false'));
    await recorded('work/crashing', 'host3', record({ exitStatus: 3, finished: stamp(Date.now()) }), { renewed: Date.now() });
    await recorded('work/deployed', 'host3', record({ exitStatus: 143, stopped: true, finished: stamp(Date.now()) }), { renewed: Date.now() });
    await recorded('work/evicted', 'evicted', record(), { renewed: began + 120_000, seconds: 15 });
    await tab.open('namespace=work');
    await tab.sees('#rows b', ['dead', 'down', 'evicted', 'crashing', 'deployed', 'led', 'job', 'stopped']);
    await tab.sees('.state', /^no holder for 3 days\nno holder for .*\nexpired .*\nprevious run failed\non time\non time\nreleased .*\nstopped .*$/);
    await tab.sees('[data-kind=vacant], [data-kind=job], [data-kind=free]', ['No holder 2', 'Job problems 2', 'Unused 0']);
    assert.match(await page.title(), /^2 with no holder/);
    for (const [name, facts] of Object.entries({
      evicted: /Last run\nwas evicted without a result/,
      crashing: /^Previous run failed\nEarlier run\nexited with status 3/,
      down: /^No holder for .*\nLast run\nwas asked to stop and exited with status 143/,
    })) {
      await page.click(`[data-key="work/${name}"]`);
      await tab.sees('#now, dt, dd', facts);
    }
    await page.click('[data-kind=vacant]');
    await hold('work/dead', 'host2', monitor('true'));
    await tab.sees('#rows b', ['down']);
    await hold('work/down', '', monitor('false'));
    for (const name of ['down', 'crashing', 'evicted']) await remove(`work/${name}`);
  }),

  'a job that cannot terminate a process is blocked': inTab(async (tab) => {
    const annotations = { 'leasehold/unkillable': JSON.stringify({ holder: 'host1', processes: [{ pid: 7, name: 'gpg-agent' }] }) };
    await hold('stuck/waiting', 'host1', { annotations });
    await hold('stuck/taken', 'host2', { annotations });
    await tab.open('namespace=stuck&lease=stuck/waiting');
    await tab.sees('#rows .state', ['blocked', 'on time']);
    await tab.sees('dt, dd', /Cannot kill\ngpg-agent \(PID 7\)\nHolder/);
    await remove('stuck/waiting');
  }),

  'an invalid record is ignored, and a hostile one stays text': inTab(async (tab, page) => {
    const invalid = ['{', 'null', '[]', '3', '['.repeat(20_000), ...[
      { exitStatus: undefined }, { exitStatus: '3' }, { exitStatus: -1 }, { exitStatus: 1.5 }, { host: { toString: 1 } }, { leaseLost: 'no' },
      { stopped: 1 }, { started: { toString: 1 } }, { finished: 1e99 }, { finished: '2026-13-01T00:00:00.000000Z' },
    ].map((fields) => record({ exitStatus: 3, ...fields }))];
    await Promise.all(invalid.map((text, i) => recorded(`records/invalid-${i}`, '', text)));
    await recorded('records/hostile', '', record({ exitStatus: 3, host: `<img src=x>\u202e${'W'.repeat(20_000)}`, finished: '9999-12-31T23:59:59.000000Z' }));
    await page.setViewportSize({ width: 320, height: 640 });
    await tab.open('namespace=records&lease=records/hostile');
    await tab.sees('[data-kind=job], [data-kind=free]', ['Job problems 1', 'Unused 0']);
    await tab.sees('[data-kind=all]', [`All ${invalid.length + 1}`]);
    await tab.sees('dd', /^<img src=x>\\u202eW{241}…$/m);
    assert.equal(await page.$eval('#detail', (e) => e.scrollWidth - e.clientWidth), 0);
    await remove('records/hostile');
  }),
};

/** `nuthatch dashboard` against real nodes: as a monitor user over TLS, and in a cluster of the previous release. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type TestContext, test } from 'vitest';
import { createCache } from '#layers/client';
import { type Viewed, Viewer } from '#src/admin/dashboard/viewer.testkit.js';
import { authority, nodeTls } from '#src/server/connection/certificates.testkit.js';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { buildRelease, missingRelease, PREVIOUS_RELEASE } from '../harness/releases.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

/** The permissions that docs/server/dashboard.md lists. */
const MONITOR =
  '%R~* +info +client|list +cluster|info +cluster|status +cluster|topology +hotkeys|top +latency|histogram +type';

async function watch(t: TestContext, flags: readonly string[]): Promise<[Viewer, Command]> {
  const command = new Command(['dashboard', '--dashboard-port', '0', ...flags]);
  t.onTestFinished(() => command.signal('SIGKILL'));
  const [url] = await command.printed(/http:\S+/);
  return [new Viewer(url), command];
}

test('a monitor user watches a node over TLS, through a restart with a new password', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-dashboard-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return join(directory, name);
  };
  const port = await freePort();
  const start = async (rules: string) => {
    const users = file('users.acl', `user default on >shop ~* &* +@all\nuser monitor on ${rules}\n`);
    const tls = ['--tls-cert', file('node.crt', nodeTls.cert), '--tls-key', file('node.key', nodeTls.key)];
    const node = await startNuthatch(['--acl-file', users, ...tls], [], port);
    t.onTestFinished(() => node.stop());
    return node;
  };
  const login = ['--user', 'monitor', '--password-file', file('password', 'first')];
  const target = ['--port', `${port}`, '--tls-ca', file('ca.crt', authority)];
  const [viewer, command] = await watch(t, [...target, ...login]);
  await viewer.until(({ health }) => health.title === 'No connection');

  const node = await start(`>first ${MONITOR}`);
  const idle = await viewer.until(
    ({ samples }) => samples.filter((one) => one.operations !== null).length >= 2,
  );
  const { operations, hitRatio, p99Us } = idle.samples[idle.samples.length - 1];
  assert.deepEqual(
    [operations, hitRatio, p99Us],
    [0, null, null],
    "the dashboard's own commands are not shown",
  );
  assert.deepEqual(
    [idle.hot, idle.gaps],
    [
      { keys: [], gap: '' },
      { charts: '', latency: '' },
    ],
  );

  const input = `SET product:7 private\n${'GET product:7\n'.repeat(500)}`;
  await eventually(async () => {
    await nuthatch(['call', ...target, '--password', 'shop'], { input });
    const { hot, samples } = viewer.state;
    return (
      hot.keys[0]?.name === 'product:7' && samples.some((one) => one.hitRatio === 1 && one.p99Us !== null)
    );
  }, 'the traffic is shown');
  assert.doesNotMatch(JSON.stringify(viewer.state), /private|first/);

  await node.stop();
  await start(`>second ${MONITOR} -latency|histogram`);
  const { health } = await viewer.until((state) => state.health.title === 'No access');
  assert.match(health.findings[0].what, /WRONGPASS/);
  file('password', 'second');
  const { gaps } = await viewer.untilEvent(/restarted with an empty cache/);
  assert.match(gaps.latency, /\+latency\|histogram/);

  command.signal('SIGTERM');
  assert.equal((await command.ended).code, 0);
});

test('it refuses to start without a login on another address, or on a port that is in use', async (t) => {
  const open = await nuthatch(['dashboard', '--dashboard-host', '0.0.0.0']);
  assert.deepEqual([open.code, /needs a login/.test(open.stderr)], [64, true]);
  const node = await startNuthatch();
  t.onTestFinished(() => node.stop());
  const taken = await nuthatch(['dashboard', '--port', `${node.port}`, '--dashboard-port', `${node.port}`]);
  assert.deepEqual([taken.code, /in use.*--dashboard-port/s.test(taken.stderr)], [69, true]);
});

test('it shows the reads that near caches absorb, for users with the documented rules', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-dashboard-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  const shop = '~shop:* &shop:* &nuthatch:group:shop:* +@all -@dangerous +info +config|get';
  const users = join(directory, 'users.acl');
  writeFileSync(users, `user shop on >shop ${shop}\nuser monitor on >monitor ${MONITOR}\n`, { mode: 0o600 });
  const node = await startNuthatch(['--acl-file', users]);
  t.onTestFinished(() => node.stop());
  const [viewer] = await watch(t, ['--port', `${node.port}`, '--user', 'monitor', '--password', 'monitor']);
  /** Reads one product a few hundred times a second, and misses another key once in every 20 reads. */
  const readUntil = async (options: object, isMet: (state: Viewed) => unknown) => {
    const url = `redis://shop:shop@127.0.0.1:${node.port}`;
    const cache = createCache({ url, prefix: 'shop:', ttl: '1m', deadline: '10s', ...options });
    let isRunning = true;
    const shown = viewer.until(isMet).finally(() => (isRunning = false));
    for (let round = 0; isRunning; round++) {
      for (let i = 0; i < 19; i++) await cache.getOrLoad('product', () => 7);
      await Promise.all([cache.get(`missing:${round}`), sleep(100)]);
    }
    await cache.close();
    return shown;
  };
  const isAbsorbed = ({ samples }: Viewed) => {
    const { hitRatio, nearRatio } = samples.at(-1) ?? {};
    return Math.abs(Number(hitRatio) - 0.95) < 0.02 && Number(nearRatio) > 0.9;
  };
  const { hot } = await readUntil({}, (state) => isAbsorbed(state) && state.hot.keys[0]?.isHot);
  assert.equal(hot.keys[0].name, 'shop:product');
  assert.match(hot.keys[0].relief, /^Near caches serve/);
  await viewer.until((state) => !isAbsorbed(state));
  await readUntil({ near: { maxBytes: '1mb' } }, isAbsorbed);
  assert.match(
    (await nuthatch(['call', '--port', `${node.port}`, 'ACL', 'LOG'])).stdout,
    /^(\(empty.*)?\s*$/,
  );
});

test('it tells a planned stop from a crash', async (t) => {
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.create(2);
  const [viewer] = await watch(t, ['--port', `${cluster.nodes[0].port}`]);
  const { layout } = await viewer.until(({ health }) => health.title === 'Healthy');
  const { port, address } = layout?.nodes.find(({ part }) => part === 'primary') ?? assert.fail();
  const node = cluster.nodes.find((one) => one.port === port) ?? assert.fail();
  const stateIs = (state: string) =>
    viewer.until(({ layout }) => layout?.nodes.some((one) => one.port === port && one.state === state));
  await node.stop('SIGTERM');
  await stateIs('stopped');
  const { events } = await viewer.untilEvent(new RegExp(`^${address} was shut down`));
  assert.deepEqual(
    events.filter(({ tone }) => tone === 'bad'),
    [],
  );
  await node.start({});
  await stateIs('up');
  await node.stop('SIGKILL');
  await stateIs('down');
});

test(
  `it shows the failover of a hung primary in a cluster of ${PREVIOUS_RELEASE}`,
  skipFor(missingRelease(PREVIOUS_RELEASE)),
  async (t) => {
    const release = await buildRelease(PREVIOUS_RELEASE);
    const cluster = new ProcessCluster();
    t.onTestFinished(() => cluster.stop());
    await cluster.create(2, release);
    await cluster.addNodes(1, release);
    const [viewer] = await watch(t, ['--port', `${cluster.nodes[0].port}`]);
    const { layout, gaps } = await viewer.until((state) =>
      state.layout?.nodes.some(({ part }) => part === 'spare'),
    );
    assert.deepEqual(gaps, { charts: '', latency: '' });
    const primary = layout?.nodes.find(({ part }) => part === 'primary');
    void cluster.nodes.find(({ port }) => port === primary?.port)?.stop('SIGSTOP');
    await viewer.untilEvent(
      new RegExp(`^Shard ${primary?.shard} failed over to 127\\.0\\.0\\.1:\\d+ in about \\d+ s`),
    );
    await viewer.untilEvent(new RegExp(`^${primary?.address} stopped answering`));
  },
);

import assert from 'node:assert/strict';
import { request } from 'node:http';
import { describe, type TestContext, test } from 'vitest';
import { ACTION_HEADER, KEY_HEADER } from '../../dashboard/index.js';
import type { Topology } from '../../topology/index.js';
import { FakeCluster, topologyOf, wellStatus } from '../view/fake-cluster.testkit.js';
import { type DashboardOptions, startDashboard } from './dashboard.js';
import { NodeProbe } from './node-probe.js';
import { fakeCounters, Viewer } from './viewer.testkit.js';

const access = () => ({ password: '' });

async function fakeCluster(t: TestContext): Promise<FakeCluster & { topology: Topology }> {
  const cluster = await FakeCluster.start(4);
  t.onTestFinished(() => cluster.close());
  cluster.onCommand = (_, words) => fakeCounters(words, 100);
  return Object.assign(cluster, { topology: topologyOf({ shards: 2, replicas: 1, nodes: cluster.nodes }) });
}

async function watch(t: TestContext, cluster: FakeCluster, options: Partial<DashboardOptions> = {}) {
  const dashboard = await startDashboard({ nodes: [cluster.nodes[0]], access, port: 0, ...options });
  const viewer = new Viewer(dashboard.url);
  t.onTestFinished(() => dashboard.close());
  return { dashboard, viewer };
}

/** Unlike `fetch`, this can set any header. */
function statusOf(
  url: string,
  method: string,
  headers: Record<string, string> = {},
): Promise<number | undefined> {
  return new Promise((resolve, reject) =>
    request(url, { method, headers }, (response) => resolve(response.destroy().statusCode))
      .on('error', reject)
      .end(),
  );
}

describe('the dashboard', { concurrent: true }, () => {
  test('follows the cluster while the node that it was given hangs', async (t) => {
    const cluster = await fakeCluster(t);
    const { viewer } = await watch(t, cluster);
    await viewer.until(({ health }) => health.title === 'Healthy');
    cluster.hung.add(1);
    cluster.topology = { ...cluster.topology, version: 2, slots: [{ first: 0, last: 16_383, shard: 2 }] };
    await viewer.until(({ ring }) => ring.length === 1);
  });

  test('asks the primary of a key for its type', async (t) => {
    const cluster = await fakeCluster(t);
    cluster.topology = {
      ...cluster.topology,
      slots: [
        { first: 0, last: 0, shard: 1 },
        { first: 1, last: 16_383, shard: 2 },
      ],
    };
    const replies: Record<string, string> = {
      'größe 1%': '+zset',
      missing: '+none',
      secret: '-NOPERM no',
      moved: '-MOVED 1 127.0.0.1:1',
    };
    cluster.onCommand = (node, words) => {
      if (words[0] !== 'TYPE') return fakeCounters(words, 100);
      return node === 2 ? replies[words[1]] : replies.moved;
    };
    const { dashboard, viewer } = await watch(t, cluster);
    await viewer.until(({ layout }) => layout);
    const url = `${dashboard.url}type`;
    const ask = async (key: string) =>
      (await fetch(url, { headers: { [KEY_HEADER]: encodeURIComponent(key) } })).text();
    assert.match(await ask('größe 1%'), /holds a sorted set/);
    assert.match(await ask('missing'), /does not exist/);
    assert.match(await ask('secret'), /needs \+type/);
    assert.match(await ask('moved'), /cannot report the type/);
    assert.equal(await statusOf(url, 'GET'), 400);
    assert.equal(await statusOf(url, 'GET', { [KEY_HEADER]: '%' }), 400);
  });

  test('starts over when the nodes belong to a new cluster', async (t) => {
    const cluster = await fakeCluster(t);
    const { viewer } = await watch(t, cluster);
    await viewer.until(({ layout }) => layout?.shards.length === 2);
    cluster.topology = { ...topologyOf({ shards: 4, replicas: 0, nodes: cluster.nodes }), clusterId: 'c-2' };
    await viewer.until(({ layout }) => layout?.shards.length === 4);
  });

  test('shows the events from long before its start, with the addresses of nodes that are gone', async (t) => {
    const cluster = await FakeCluster.start(1);
    t.onTestFinished(() => cluster.close());
    cluster.onCommand = (_, words) => fakeCounters(words, 100);
    cluster.topology = topologyOf({ shards: 1, replicas: 0, nodes: cluster.nodes });
    const [node, atMs] = ['n-00000000000f', Date.now() - 3_600_000];
    cluster.says = {
      timeline: [
        { atMs, version: 1, text: 'joined', event: { kind: 'node-joined', node, address: '10.0.0.9:6379' } },
        { atMs, version: 2, text: 'gone', event: { kind: 'node-removed', node } },
      ],
    };
    const { viewer } = await watch(t, cluster);
    const { events } = await viewer.until(({ layout }) => layout);
    assert.deepEqual(
      events.map(({ text }) => text),
      ['10.0.0.9:6379 left the cluster.', '10.0.0.9:6379 joined the cluster.'],
    );
  });

  test('ignores the events of a newer node that it does not know, whatever their text says', async (t) => {
    const cluster = await fakeCluster(t);
    const atMs = Date.now();
    const unknown = { atMs, version: 2, text: 'shard 1: gone', event: { kind: 'shard-split' } as never };
    const known = { atMs, version: 2, text: '', event: { kind: 'shard-removed', shard: 3 } } as const;
    cluster.says = { timeline: [unknown, known] };
    const { events } = await (await watch(t, cluster)).viewer.until(({ layout }) => layout);
    assert.deepEqual(
      events.map(({ text }) => text),
      ['Shard 3 was removed.'],
    );
  });

  test('shows the faults that nodes report, on their machines, and the commands that they lack', async (t) => {
    const cluster = await fakeCluster(t);
    const faults = { reload_refused: 1, unsupported_xadd: 'calls=3' };
    cluster.onCommand = (i, words) => fakeCounters(words, 100, i === 2 ? faults : {});
    const { health, layout, events } = await (await watch(t, cluster)).viewer.until((state) => state.layout);
    const { port } = cluster.nodes[1];
    assert.equal(health.title, 'Needs attention');
    assert.match(health.findings[0].what, new RegExp(`reload .*:${port}`));
    assert.match(health.findings[1].what, /XADD \(3 calls\)/);
    assert.deepEqual(
      layout?.nodes.flatMap((node) => node.notes.map((note) => [node.port, note])),
      [[port, 'Reload refused']],
    );
    assert.equal(
      events[0].text,
      `Reload refused: 127.0.0.1:${port}. This began before the dashboard connected.`,
    );
  });

  test('names a hung node first, and remembers its restarts while it does not answer', async (t) => {
    const cluster = await fakeCluster(t);
    const replica = cluster.nodes.find(({ node }) => node === cluster.topology.shards[0].replicas[0].node);
    const number = 1 + cluster.nodes.indexOf(replica ?? assert.fail());
    const restarts = { supervisor_restarts: 4, uptime_in_seconds: 1 };
    cluster.onCommand = (i, words) => fakeCounters(words, 100, i === number ? restarts : {});
    const { viewer } = await watch(t, cluster);
    await viewer.until(({ layout }) => layout);
    const shards = cluster.topology.shards.map((shard, i) =>
      i === 0 ? { ...shard, replicas: [{ ...shard.replicas[0], isInSync: false }] } : shard,
    );
    cluster.topology = { ...cluster.topology, version: 2, shards };
    cluster.says = {
      members: wellStatus(cluster.nodes[0], cluster.topology).members.filter(
        ({ node }) => node !== replica?.node,
      ),
    };
    cluster.hung.add(number);
    const { health, layout } = await viewer.until((state) =>
      state.layout?.nodes.some(({ state }) => state === 'down'),
    );
    assert.match(health.findings[0].what, new RegExp(`:${replica?.port} hangs`));
    assert.match(health.findings[0].remedy, /^A supervisor replaces/);
    assert.equal(layout?.nodes.find(({ state }) => state === 'down')?.notes.length, 2);
  });

  test('says which permission a panel lacks, and does not keep sending that command', async (t) => {
    const cluster = await fakeCluster(t);
    cluster.onCommand = (_, words) => (words[0] === 'HOTKEYS' ? '-NOPERM no' : fakeCounters(words, 100));
    const { viewer } = await watch(t, cluster);
    const { hot } = await viewer.until(({ samples, layout }) => layout && samples.at(-1)?.operations);
    assert.match(hot.gap, /may not run HOTKEYS TOP.*`\+hotkeys\|top`/);
    assert.equal(cluster.commands.filter((command) => command.startsWith('1: HOTKEYS')).length, 1);
  });

  test('says so if the server is not a Nuthatch node', async (t) => {
    const cluster = await fakeCluster(t);
    cluster.onCommand = () => '$3\r\na:b';
    const { health } = await (await watch(t, cluster)).viewer.until((state) => state.health.isCutOff);
    assert.match(health.findings[0].what, /is not a Nuthatch node\.$/);
  });

  test('notices a new topology and a broken connection between two polls', async (t) => {
    const cluster = await fakeCluster(t);
    let onChange = (): void => assert.fail('Nothing has changed.');
    const changed = () => new Promise<void>((resolve) => (onChange = resolve));
    const probe = new NodeProbe(`127.0.0.1:${cluster.nodes[0].port}`, access, () => onChange());
    t.onTestFinished(() => probe.close());
    await probe.poll('everything');
    await probe.glance();
    await probe.glance();
    cluster.topology = { ...cluster.topology, version: 2 };
    await Promise.all([changed(), probe.glance()]);
    cluster.close();
    await changed();
    assert.equal(probe.silence?.isExact, true);
  });

  test('runs only the actions that it was given, and only for its own page', async (t) => {
    let kills = 0;
    const actions = { killPrimary: () => Promise.reject(new Error(`Kill ${++kills} failed.`)) };
    const { dashboard, viewer } = await watch(t, await fakeCluster(t), { actions });
    const [kill, own] = [`${dashboard.url}actions/killPrimary`, { [ACTION_HEADER]: '1' }];
    assert.equal(await statusOf(kill, 'POST'), 403);
    assert.equal(await statusOf(kill, 'POST', { ...own, origin: 'http://127.0.0.1:1' }), 403);
    assert.equal(await statusOf(kill, 'POST', { ...own, host: 'other.example' }), 403);
    for (const method of ['GET', 'OPTIONS']) assert.equal(await statusOf(kill, method, own), 404);
    assert.equal(await statusOf(`${dashboard.url}actions/addShard`, 'POST', own), 404);
    assert.equal(await statusOf(kill, 'POST', own), 200);
    const { notice } = await viewer.untilEvent(/^Kill/);
    assert.deepEqual([notice?.text, notice?.tone], ['Kill 1 failed.', 'warning']);
  });

  test('requires the login for everything but its health check', async (t) => {
    const { url } = (await watch(t, await fakeCluster(t), { password: () => 'secret' })).dashboard;
    const authorization = `Basic ${btoa('me:secret')}`;
    for (const path of ['', 'page.js', 'events']) {
      assert.equal(await statusOf(url + path, 'GET'), 401);
      assert.equal(await statusOf(url + path, 'GET', { authorization }), 200);
    }
    assert.equal(await statusOf(`${url}healthz`, 'GET'), 200);
  });
});

import assert from 'node:assert/strict';
import { afterAll, describe, it } from 'vitest';
import { type HotKeysView, readHotKeys } from '../../admin/index.js';
import { FakeCluster, topologyOf } from '../../admin/view/fake-cluster.testkit.js';
import { painter } from '../terminal/text-style.js';
import { hotKeysText, silentNodes } from './hot-keys-text.js';

const clusters: FakeCluster[] = [];
afterAll(() => clusters.map((cluster) => cluster.close()));

type Row = readonly [
  key: string,
  reads: number,
  writes: number,
  bytes: number,
  nearHits: number,
  isHot: 0 | 1,
];

const bulk = (text: string): string => `$${Buffer.byteLength(text)}\r\n${text}\r\n`;

function rowReply([key, reads, writes, bytes, nearHits, isHot]: Row): string {
  const fields = { db: 0, reads, writes, bytes, 'near-hits': nearHits, 'is-hot': isHot };
  const numbers = Object.entries(fields).map(([name, value]) => `${bulk(name)}:${value}\r\n`);
  return `*14\r\n${bulk('key')}${bulk(key)}${numbers.join('')}`;
}

async function viewOf(nodes: readonly (readonly Row[])[], info: string, count = 20): Promise<HotKeysView> {
  const cluster = await FakeCluster.start(nodes.length + 1);
  clusters.push(cluster);
  cluster.topology = topologyOf({ shards: 1, replicas: nodes.length, nodes: cluster.nodes });
  cluster.onCommand = (i, [command]) => {
    const rows = nodes[i - 1] ?? [];
    const reply = command === 'HOTKEYS' ? `*${rows.length}\r\n${rows.map(rowReply).join('')}` : bulk(info);
    return reply.slice(0, -2);
  };
  cluster.stop(nodes.length + 1);
  const [{ port }] = cluster.nodes;
  return readHotKeys({ host: '127.0.0.1', port, password: '', tls: undefined }, { by: 'operations', count });
}

const paint = painter(false);

describe('nuthatch hotkeys', () => {
  it('adds up the rates of a key on all nodes of a cluster, and names the nodes that do not answer', async () => {
    const view = await viewOf(
      [
        [
          ['a', 100, 0, 1000, 0, 0],
          ['grün', 80, 10, 5_000_000, 20_000, 1],
        ],
        [['grün', 40, 0, 2000, 0, 0]],
      ],
      'hotkeys_ops_per_sec:500\r\nhotkeys_busy_key:\r\n',
    );
    assert.equal(view.silent.length, 1);
    assert.match(silentNodes(view)[0].problem, /^Nothing is listening on .* Start a node with /);
    const lines = hotKeysText({ ...view, silent: [] }, { columns: 80 }, paint).split('\n');
    const [first, second] = view.keys[0].nodes;
    assert.deepEqual(lines, [
      ' reads/s  writes/s   bytes/s  share  key',
      `     120        10    4.8 MB  13.0%  "grün"  hot, 20.0k near hits/s, on ${first} and ${second}`,
      `     100         0    1000 B  10.0%  "a"  on ${view.keys[1].nodes[0]}`,
      '',
    ]);
  });

  it('shows each long or binary key on one line, and abbreviates long keys only if asked to', async () => {
    const row = (key: string): Row => [key, 1, 0, 1, 0, 1];
    const name = `shop:${'k'.repeat(100)}:product:7`;
    const rows = [row(name), row('a\n"\u001b[2J')];
    const view = { ...(await viewOf([rows], 'hotkeys_ops_per_sec:2\r\n')), nodeCount: 1 };
    const [, whole, binary] = hotKeysText(view, { columns: 80 }, paint).split('\n');
    assert.ok(whole.endsWith(`"${name}"  hot`));
    assert.ok(binary.endsWith('"a\\n\\"\\x1b[2J"  hot'));
    const [, short] = hotKeysText(view, { columns: 80, shortensKeys: true }, paint).split('\n');
    assert.match(short, /"shop:k+\.\.\.k+:product:7" {2}hot$/);
    assert.equal(short.length, 79);
    const ofCluster = hotKeysText({ ...view, nodeCount: 2 }, { columns: 70, shortensKeys: true }, paint);
    assert.ok(ofCluster.includes(`:product:7"\n    hot, on ${view.keys[0].nodes[0]}\n`), ofCluster);
    assert.ok(ofCluster.split('\n').every((line) => line.length < 70));
  });

  it('explains what to do about a key that keeps a node busy', async () => {
    const view = await viewOf(
      [[]],
      'hotkeys_ops_per_sec:90000\r\nhotkeys_busy_key:"counter"\r\nhotkeys_busy_with:writes\r\n',
    );
    const text = hotKeysText({ ...view, silent: [] }, { columns: 100 }, paint);
    assert.match(
      text,
      /^No hot keys were found \(90\.0k operations per second\)\.\n127\.0\.0\.1:\d+ is busy with writes of the key "counter"\. Split/,
    );
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { summarize } from '../../admin/index.js';
import { nodesNamed, topologyOf, type ViewChanges, viewOf } from '../../admin/view/fake-cluster.testkit.js';
import { painter } from '../terminal/text-style.js';
import { rateOf, readingOf } from './up-readings.js';
import { type UpFacts, upBanner, upBlock, upLine } from './up-text.js';

const nodes = nodesNamed(4).map((node, i) => ({ ...node, host: '127.0.0.1', port: 7000 + i }));
const topology = topologyOf({ shards: 2, replicas: 1, nodes });
const plain = painter(false);

function factsOf(changes: ViewChanges = {}): UpFacts {
  const view = viewOf(topology, nodes, changes);
  const here = view.nodes.filter(({ status }) => status !== undefined);
  const rate = { opsPerSecond: 12_345, keys: 1_200_000, usedBytes: 312 * 2 ** 20, maxBytes: 2 ** 30 };
  return {
    summary: summarize(view),
    history: [
      {
        atMs: new Date(2026, 0, 2, 14, 3, 7, 250).getTime(),
        text: `shard 2: primary ${nodes[1].node} -> ${nodes[3].node}`,
        isAgreed: true,
        nodes: [],
      },
    ],
    rates: new Map(here.map(({ node }) => [node, rate])),
    pids: new Map(nodes.map(({ node, port }) => [node, port - 6000])),
    nowMs: new Date(2026, 0, 2, 15).getTime(),
    hint: 'Press k to kill a primary, or Ctrl-C to stop.',
  };
}

describe('output of nuthatch up', () => {
  it('keeps the address of the dashboard in view', () => {
    const block = upBlock({ ...factsOf(), dashboardUrl: 'http://127.0.0.1:8379/' }, 80, 24, plain);
    assert.match(block, /\n\nDashboard: http:\/\/127\.0\.0\.1:8379\/\nPress k [^\n]*$/);
  });

  it('shows the state, the shards and the last events', () => {
    assert.deepEqual(upBlock(factsOf({ away: [3] }), 80, 24, plain).split('\n'), [
      '',
      'degraded  2 shards with 1 replica each on 4 nodes: 127.0.0.1:7002 does not',
      '  answer',
      '',
      'shard  primary        replicas      keys  ops/s  memory',
      '1      7000 pid 1000  7002 missing  1.2M  12.3k  312 MB',
      '2      7001 pid 1001  7003 in sync  1.2M  24.7k  312 MB',
      '',
      '14:03:07.250  shard 2: primary 7001 -> 7003',
      '',
      'Press k to kill a primary, or Ctrl-C to stop.',
    ]);
  });

  it('fits every terminal, and leaves out the least important parts', () => {
    for (const columns of [30, 40, 50, 60, 80, 200])
      for (const rows of [5, 24]) {
        const lines = upBlock(factsOf({ away: [1] }), columns, rows, plain).split('\n');
        assert.ok(lines.length < rows);
        for (const line of lines) assert.ok(line.length < columns || columns < 40, `${columns}: ${line}`);
      }
    const [event, hint] = ['14:03:07.250', 'Press k'];
    const fitting = (rows: number) => upBlock(factsOf(), 80, rows, plain);
    assert.ok(fitting(11).includes(event) && fitting(11).includes(hint));
    assert.ok(!fitting(9).includes(event) && fitting(9).includes(hint));
    const narrow = upBlock(factsOf(), 45, 24, plain);
    assert.match(narrow, /primary +replicas +keys\n/);
  });

  it('shows a move of slots in progress', () => {
    const facts = factsOf();
    const step = { source: 2, target: 1, slots: 8192, progress: 0.5, copiedBytes: 2 ** 20 };
    const resize = {
      adding: [],
      removing: [2],
      slotsLeft: 8192,
      copiesKeys: true,
      step,
      waitingFor: undefined,
      remedy: undefined,
    };
    const moving = { ...facts, summary: { ...facts.summary, resize } };
    assert.match(upBlock(moving, 80, 24, plain), /on 4 nodes\nShard 2 is being removed.*8,192.*50%/);
    assert.match(upLine(moving), /4\.0 GB\. Shard 2 is being removed.*8,192.*50%/);
    for (const line of upBlock(moving, 40, 24, plain).split('\n')) assert.ok(line.length < 40, line);
  });

  it('is one line without a terminal', () => {
    assert.equal(upLine(factsOf()), 'ok: 2 shards, 2.4M keys, 49.4k ops/s, 1.2 GB of 4.0 GB');
    assert.match(upLine(factsOf({ away: [3] })), /^degraded \(127\.0\.0\.1:7002 does not answer\): 2 shards/);
  });

  it('begins with a banner that shows how to connect', () => {
    const facts = {
      version: '0.1.0',
      size: '2 shards with 1 replica each',
      ports: [7000, 7001, 7002, 7003],
      hasPassword: false,
      tls: undefined,
      memory: '1 GB a node',
      data: undefined,
      command: 'nuthatch',
      killing: 'press k',
    };
    const text = upBanner(facts, plain);
    assert.match(
      text,
      /^\nNuthatch 0\.1\.0 is running\.\nThis is a cluster of 2 shards with 1 replica each on ports 7000 to 7003\n/,
    );
    assert.match(
      text,
      /redis-cli -c -p 7000\n {2}nuthatch {4}createCache\('redis:\/\/127\.0\.0\.1:7000'\)\n/,
    );
    const killing = 'press k or run `kill -USR2 123456` to kill a primary and see a failover';
    const wide = upBanner(
      { ...facts, size: '3 shards with 1 replica each', ports: [27302, 27307], killing },
      plain,
    );
    assert.deepEqual(
      wide.split('\n').filter((line) => line.length > 80),
      [],
    );
    assert.match(
      upBanner({ ...facts, tls: { ca: 'ca.crt', own: undefined } }, plain),
      /redis-cli -c --tls --cacert ca\.crt -p 7000\n.*'rediss:\/\/127.*status --tls-ca ca\.crt -p 7000/s,
    );
    assert.match(
      upBanner({ ...facts, tls: { ca: 'ca.crt', own: { cert: 'n.crt', key: 'n.key' } } }, plain),
      /--cacert ca\.crt --cert n\.crt --key n\.key -p.*--tls-ca ca\.crt --tls-cert n\.crt --tls-key n\.key -p/s,
    );
    assert.match(text, /This cluster is temporary\. Use --data to keep it/);
    assert.match(
      upBanner({ ...facts, hasPassword: true, data: './d' }, plain),
      /--askpass.*redisOptions: \{\s+password: 'PASSWORD' \}.*defaults: \{ password.*logs are kept in \.\/d\./s,
    );
  });
});

describe('readings of a node', () => {
  const info = (calls: number) =>
    `cmdstat_get:calls=${calls}\r\ncmdstat_info:calls=${calls}\r\nused_memory:1000\r\nused_memory_human:x\r\nmaxmemory:2000\r\n# Keyspace\r\ndb0:keys=7,expires=0\r\n`;

  it('come from INFO, and do not count the commands of monitoring tools', () => {
    const first = readingOf(info(100), 0);
    assert.deepEqual(first, { operations: 100, keys: 7, usedBytes: 1000, maxBytes: 2000, atMs: 0 });
    assert.equal(rateOf(undefined, first).opsPerSecond, 0);
    assert.equal(rateOf(first, readingOf(info(300), 2000)).opsPerSecond, 100);
    assert.equal(rateOf(first, readingOf(info(3), 1000)).opsPerSecond, 0);
    assert.equal(readingOf('', 0).keys, 0);
  });
});

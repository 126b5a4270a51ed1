import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { summarize } from '../../admin/index.js';
import { nodesNamed, topologyOf, type ViewChanges, viewOf } from '../../admin/view/fake-cluster.testkit.js';
import { painter } from '../terminal/text-style.js';
import { ringText } from './ring-text.js';
import { statusText, verdict } from './status-text.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });
const plain = painter(false);
const of = (changes: ViewChanges) => summarize(viewOf(topology, nodes, changes));
const linesOf = (text: string) => text.split('\n');

describe('cluster status', () => {
  it('shows the shards, the voters and the missing nodes', () => {
    assert.deepEqual(linesOf(statusText(of({ away: [6] }), 60, plain)), [
      'degraded  3 shards with 1 replica each on 6 nodes:',
      '  10.0.0.6:6379 does not answer',
      '',
      `shard 1   33.3% of the slots, epoch 1`,
      '  primary  10.0.0.1:6379  accepts writes',
      '  replica  10.0.0.4:6379  in sync, 12 ms behind',
      '',
      'shard 2   33.3% of the slots, epoch 1',
      '  primary  10.0.0.2:6379  accepts writes',
      '  replica  10.0.0.5:6379  in sync, 12 ms behind',
      '',
      'shard 3   33.3% of the slots, epoch 1',
      '  primary  10.0.0.3:6379  accepts writes',
      '  replica  10.0.0.6:6379  does not answer, was in sync',
      '',
      'voters    10.0.0.1:6379 (leader), 10.0.0.2:6379,',
      '          10.0.0.3:6379, 10.0.0.4:6379, 10.0.0.5:6379',
      'missing   10.0.0.6:6379: nothing listens there',
      'topology  version 1, election term 3',
      'cluster   id c-1',
      '',
    ]);
  });

  it('is down if the nodes have restarted and have not received the topology yet', () => {
    const summary = summarize(viewOf(undefined, nodes.slice(0, 1), { says: { 1: { clusterId: 'c-1' } } }));
    assert.equal(summary.state, 'down');
    assert.deepEqual(linesOf(statusText(summary, 80, plain)), [
      'down  1 node: the reachable nodes have had no contact with a majority of the',
      '  voters since startup',
      '',
      'others    10.0.0.1:6379: waiting for the other nodes',
      'topology  not known yet',
      'cluster   id c-1',
      '',
    ]);
    assert.match(
      ringText({ summary, history: [], nowMs: 0 }, 200, plain),
      /^The slots are not known, because the reachable nodes/m,
    );
  });

  it('is "not begun" without a topology', () => {
    const summary = summarize(viewOf(undefined, nodes));
    assert.equal(summary.state, 'not begun');
    assert.match(statusText(summary, 60, plain), /cluster init 10\.0\.0\.1:6379 10\.0\.0\.2:6379/);
  });

  it('fits into the terminal, and uses color only if asked to', () => {
    for (const columns of [40, 60, 100]) {
      const text = statusText(of({ away: [1, 2] }), columns, plain);
      for (const line of linesOf(text).filter((line) => !/^ {2}(primary|replica)/.test(line)))
        assert.ok(line.length <= columns, line);
      assert.ok(!text.includes('\u001b'));
    }
    assert.ok(verdict(of({}), 80, painter(true)).startsWith('\u001b[32mok\u001b[39m  3 shards'));
  });
});

describe('cluster ring', () => {
  const history = [
    {
      atMs: new Date(2026, 0, 2, 14, 3, 7, 250).getTime(),
      text: `shard 2: primary ${nodes[1].node} -> ${nodes[4].node} (epoch 2)`,
      isAgreed: true,
      nodes: ['a'],
    },
  ];

  it('shows a bar and the slot ranges for each shard, and the history with node addresses', () => {
    const nowMs = new Date(2026, 0, 2, 15).getTime();
    const lines = linesOf(ringText({ summary: of({}), history, nowMs }, 70, plain));
    assert.match(lines[2], /^shard 1 {3}█+░* +33\.3% {2}10\.0\.0\.1:6379$/);
    assert.match(lines[3], /^ {10}\d+-\d+( \d+-\d+)*$/);
    assert.ok(lines.includes('14:03:07.250  shard 2: primary 10.0.0.2:6379 -> 10.0.0.5:6379 (epoch'));
    assert.ok(lines.includes('              2)'));
    for (const line of lines) assert.ok(line.length <= 70, line);
    assert.match(
      ringText({ summary: of({}), history, nowMs: nowMs + 86_400_000 }, 90, plain),
      /2026-01-02 14:03:07/,
    );
  });

  it('shows how many events it omits', () => {
    const many = Array.from({ length: 40 }, (_, i) => ({
      atMs: i,
      text: `event ${i}`,
      isAgreed: false,
      nodes: [nodes[0].node],
    }));
    const text = ringText({ summary: of({}), history: many, nowMs: 0 }, 70, plain);
    assert.match(text, /\(Use --json to see 10 earlier events\.\)/);
    assert.ok(!text.includes('event 9\n') && text.includes('  10.0.0.1:6379: event 10\n'));
  });
});

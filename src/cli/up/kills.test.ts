import assert from 'node:assert/strict';
import { it } from 'vitest';
import { summarize } from '../../admin/index.js';
import { nodesNamed, topologyOf, viewOf } from '../../admin/view/fake-cluster.testkit.js';
import { Random } from '../../base/index.js';
import { Kills } from './kills.js';

const nodes = nodesNamed(4).map((node, i) => ({ ...node, host: '127.0.0.1', port: 7000 + i }));
const summary = summarize(viewOf(topologyOf({ shards: 2, replicas: 1, nodes }), nodes, {}));
const pidOf = new Map(nodes.map(({ node, port }) => [node, port - 6000]));

it('kills at most one primary per shard until a replica has taken over, and reports the failover time', () => {
  const printed: string[] = [];
  const killed: number[] = [];
  const events: string[] = [];
  const kills = new Kills({
    random: new Random(1),
    pids: () => [1000, 1001, 1002, 1003],
    kill: (pid) => killed.push(pid),
    print: (line) => printed.push(line),
    announce: ({ shard, step }) => events.push(`${step} ${shard} after ${killed.length} kills`),
    nowMs: () => 5000,
  });
  const update = (history: readonly { epoch: number; atMs: number; by: number }[]) =>
    kills.update({
      summary,
      history: history.map(({ epoch, atMs, by }) => ({
        text: '',
        event: { kind: 'lease-acquired', shard: 1, epoch },
        atMs,
        isAgreed: false,
        nodes: [nodes[by].node],
      })),
      rates: new Map(),
      pids: pidOf,
      nowMs: 9000,
      hint: '',
    });
  kills.killPrimary();
  assert.deepEqual(printed.splice(0), [
    'There is no primary to kill, because no shard is accepting writes right now.',
  ]);

  const old = { epoch: 1, atMs: 1000, by: 0 };
  update([old]);
  for (let i = 0; i < 3; i++) kills.killPrimary();
  assert.deepEqual(killed.toSorted(), [1000, 1001]);
  assert.ok(printed.includes('Killed 7000 (pid 1000), the primary of shard 1.'));
  assert.equal(
    printed.at(-1),
    'There is no primary to kill, because no shard is accepting writes right now.',
  );

  printed.length = 0;
  update([old]);
  assert.deepEqual(printed, []);
  update([old, { epoch: 2, atMs: 7345, by: 2 }]);
  assert.deepEqual(printed.splice(0), ['shard 1: 7002 took over 2,345 ms after 7000 was killed']);
  update([old, { epoch: 2, atMs: 7345, by: 2 }]);
  assert.deepEqual(printed, []);
  assert.match(events.join(), /^killed \d after 0 kills,killed \d after 1 kills,replaced 1 after 2 kills$/);
});

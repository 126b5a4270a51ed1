import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { RefusedError } from '../../admin/connection/node-errors.js';
import { type ClusterSummary, summarize } from '../../admin/index.js';
import { nodeNamed, topologyOf, viewOf } from '../../admin/view/fake-cluster.testkit.js';
import { ReplyError } from '../../resp/index.js';
import { UpResizer } from './up-resizer.js';

/** A cluster whose shards change at once. It records what `UpResizer` does to it. */
class InstantCluster {
  readonly events: string[] = [];
  readonly resizer: UpResizer;
  ports: number[];
  shards: number;
  /** The number of commands to refuse from now on, keyed by their second word. */
  readonly refusals = new Map<string, number>();
  adjust = (summary: ClusterSummary): ClusterSummary => summary;

  constructor(shards: number, nodeCount: number, replicas = 1) {
    const cluster = this;
    let nowMs = 0;
    this.shards = shards;
    this.ports = Array.from({ length: nodeCount }, (_, i) => i + 1);
    this.resizer = new UpResizer({
      replicas,
      firstPort: 1,
      nodes: {
        get ports() {
          return cluster.ports;
        },
        add: async (count) => {
          const added = Array.from({ length: count }, (_, i) => this.ports.length + i + 1);
          this.events.push(`start ${added}`);
          this.ports.push(...added);
          return added;
        },
        remove: async (port, forget) => {
          this.events.push(`stop ${port}`);
          await forget();
          this.ports = this.ports.filter((other) => other !== port);
        },
      },
      summary: async () => {
        const nodes = this.ports.map((port) => nodeNamed(port, { host: '127.0.0.1', port }));
        return this.adjust(summarize(viewOf(topologyOf({ shards: this.shards, replicas, nodes }), nodes)));
      },
      ask: async ([, name, argument]) => {
        const refusals = this.refusals.get(name) ?? 0;
        this.refusals.set(name, refusals - 1);
        if (refusals > 0) throw new RefusedError('a:1', 'CLUSTER', new ReplyError('ERR Not now.'));
        this.events.push(`${name} ${argument.replace(/^n-0+/, '')}`);
        this.shards += { ADDSHARDS: 1, REMOVESHARDS: -1 }[name] ?? 0;
      },
      print: (line) => void this.events.push(line.replace(/ in \S+ m?s\./, '.')),
      sleep: async () => {
        nowMs += 5000;
      },
      nowMs: () => nowMs,
    });
  }

  get stops(): readonly string[] {
    return this.events.filter((event) => event.startsWith('stop'));
  }
}

describe('adding a shard to nuthatch up', () => {
  it('starts the nodes that the spares do not cover', async () => {
    const cluster = new InstantCluster(2, 5);
    await cluster.resizer.addShard();
    assert.deepEqual(cluster.events, [
      'Adding a shard, which needs 1 more node.',
      'start 6',
      'ADDSHARDS 1',
      'Added shard 3. The cluster now has 3 shards.',
    ]);
  });

  it('refuses while another change is in progress, or while the cluster is degraded', async () => {
    const cluster = new InstantCluster(2, 4);
    await Promise.all([cluster.resizer.addShard(), cluster.resizer.removeShard()]);
    assert.equal(cluster.events[0], 'Cannot remove a shard before the previous change is complete.');
    cluster.adjust = (summary) => ({ ...summary, state: 'degraded' });
    await cluster.resizer.addShard();
    assert.match(
      cluster.events.at(-1) ?? '',
      /^Could not add a shard\. Try again when the state of the cluster is ok/,
    );
    assert.equal(cluster.shards, 3);
  });

  it('reports a refusal, and reuses the nodes in the next attempt', async () => {
    const cluster = new InstantCluster(2, 4);
    cluster.refusals.set('ADDSHARDS', 1);
    await cluster.resizer.addShard();
    await cluster.resizer.addShard();
    assert.deepEqual(cluster.events.slice(1, 5), [
      'start 5,6',
      'Could not add a shard. a:1 rejected CLUSTER: ERR Not now.',
      'Adding a shard on spare nodes.',
      'ADDSHARDS 1',
    ]);
  });
});

describe('removing a shard from nuthatch up', () => {
  it('stops and forgets the spares one at a time, and retries until the cluster knows that they are gone', async () => {
    const cluster = new InstantCluster(3, 6);
    cluster.refusals.set('REMOVENODE', 2);
    await cluster.resizer.removeShard();
    assert.deepEqual(
      cluster.events.filter((event) => !event.endsWith('.')),
      ['REMOVESHARDS 3', 'stop 6', 'REMOVENODE 6', 'stop 5', 'REMOVENODE 5'],
    );
  });

  it('stops no second node if the first one cannot be forgotten', async () => {
    const cluster = new InstantCluster(3, 6);
    cluster.refusals.set('REMOVENODE', Number.POSITIVE_INFINITY);
    await cluster.resizer.removeShard();
    assert.deepEqual(cluster.events.slice(-2), [
      'stop 6',
      'Could not stop a spare node. a:1 rejected CLUSTER: ERR Not now.',
    ]);
  });

  it('keeps three nodes and the last shard', async () => {
    const cluster = new InstantCluster(2, 4);
    await cluster.resizer.removeShard();
    await cluster.resizer.removeShard();
    assert.deepEqual([cluster.shards, cluster.ports], [1, [1, 2, 3]]);
    assert.equal(cluster.events.at(-1), 'Could not remove a shard. The cluster has only one shard.');
  });

  it('keeps the first node and a single voter', async () => {
    const cluster = new InstantCluster(3, 6);
    cluster.adjust = (summary) => ({
      ...summary,
      nodes: summary.nodes.map((node) => ({
        ...node,
        part: /:[156]$/.test(node.address) ? 'spare' : 'replica',
        isVoter: node.address.endsWith(':6'),
      })),
    });
    await cluster.resizer.removeShard();
    assert.deepEqual(cluster.stops, ['stop 5']);
  });
});

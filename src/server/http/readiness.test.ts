import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, it } from 'vitest';
import type { Topology, TopologyNode } from '../../topology/index.js';
import type { ClusterMember } from '../cluster/cluster-member.js';
import {
  clusterNode,
  inSync,
  lifeOf,
  p,
  q,
  r,
  twoShards,
  withMember,
} from '../cluster/cluster-member.testkit.js';
import { TopologyView } from '../cluster/serving/topology-view.js';
import { resolve } from '../config/options.js';
import { MachineReadiness } from './machine-readiness.js';
import { pageOf } from './pages.testkit.js';
import { Readiness } from './readiness.js';

const spare = clusterNode('n-s', 7004);
const restarted = (node: TopologyNode): TopologyNode => ({ ...node, incarnation: '2-b' });
const syncing = { replicas: [{ ...lifeOf(r), isInSync: false }] };

/** One shard with the primary p and the replica r, the spare, and the witness q. */
function cluster(shard: Parameters<typeof twoShards>[0] = {}, changes: Partial<Topology> = {}): Topology {
  const topology = twoShards(shard);
  const voters = [p.node, q.node, r.node];
  return {
    ...topology,
    nodes: [p, witness, r, spare],
    voters,
    previousVoters: voters,
    shards: [topology.shards[0]],
    slots: [{ first: 0, last: 16_383, shard: 1 }],
    ...changes,
  };
}
const witness = { ...q, holdsData: false };

interface Situation {
  readonly topology?: Topology;
  readonly dead?: readonly TopologyNode[];
  readonly holdsLease?: boolean;
  readonly isCaughtUp?: boolean;
}

/** Returns what a new node answers in each of these situations, one after the other. */
function answers(self: TopologyNode, ...situations: readonly Situation[]): string[] {
  const node = { port: 1, gate: undefined as ConstructorParameters<typeof Readiness>[0]['gate'] };
  const readiness = new Readiness(node);
  return situations.map(({ topology = cluster(), dead = [], holdsLease = true, isCaughtUp = true }) => {
    const view = new TopologyView(topology, self, new Set(dead.map((one) => one.node)));
    const role = view.own?.primary?.node === self.node ? 'primary' : 'replica';
    node.gate = { view, isCaughtUp, member: { role, holdsLease: () => holdsLease } as ClusterMember };
    const { isReady, reason } = readiness.verdict();
    return `${isReady ? 'yes' : 'no'}: ${reason}`;
  });
}

describe('readiness', () => {
  it('names the role of each node of a healthy cluster', () => {
    assert.deepEqual(
      [p, r, spare, witness].flatMap((self) => answers(self, {})),
      ['yes: primary of shard 1', 'yes: replica of shard 1, in sync', 'yes: spare', 'yes: witness'],
    );
  });

  it('is refused before the cluster exists, and follows the write lease afterwards', () =>
    withMember({ httpPort: 0, topology: undefined, role: 'none' }, async (node) => {
      assert.match(
        await pageOf(node, '/readyz'),
        /^503 not ready: .*not joined.*`nuthatch cluster init`.*\n$/,
      );
      node.member.become('primary', 1, cluster());
      assert.equal(await pageOf(node, '/readyz'), '200 ready: primary of shard 1\n');
      node.member.loseLease();
      assert.equal(
        await pageOf(node, '/readyz'),
        '503 not ready: the primary of shard 1 does not hold its write lease\n',
      );
    }));

  it('is refused while the topology still shows the former incarnation of the node', () => {
    for (const self of [p, r, spare, witness])
      assert.match(answers(restarted(self), {})[0], /^no: .*not admitted/);
  });

  it('ends when a replica leaves the in-sync set, or is cut off', () => {
    assert.deepEqual(answers(r, {}, { topology: cluster(syncing) }, { isCaughtUp: false }).slice(1), [
      'no: the replica of shard 1 is not in sync yet',
      'no: the replica of shard 1 has lost contact with its primary',
    ]);
  });

  it('ends when a spare or a witness is cut off', () => {
    for (const self of [spare, witness])
      assert.match(
        answers(self, {}, { dead: [p] }, { dead: [p, r] }).join('\n'),
        /^yes.*\nyes.*\nno: .*voters$/,
      );
  });

  const unsafe: Record<string, [Situation, RegExp]> = {
    'a replica is syncing': [{ topology: cluster(syncing) }, /shard 1 has 0 of 1 replicas in sync/],
    'a replica is dead': [{ dead: [r] }, /0 of 1/],
    'a replica has not been assigned': [{ topology: cluster({ replicas: [] }) }, /0 of 1/],
    'a replica is being relocated': [
      { topology: cluster({ replicas: [inSync(r), { ...lifeOf(spare), isInSync: false }] }) },
      /1 of 2/,
    ],
    'a primary is dead': [{ dead: [p] }, /shard 1 has no primary/],
    'a primary has restarted': [
      { topology: cluster({}, { nodes: [restarted(p), witness, r, spare] }) },
      /no primary/,
    ],
    'a shard can still be spread over two machines': [
      { topology: cluster({}, { nodes: [p, witness, r, { ...spare, host: '127.0.0.2' }] }) },
      /still on one machine/,
    ],
  };
  for (const [name, [situation, reason]] of Object.entries(unsafe)) {
    it(`is refused while ${name}, but only to a node that has never been ready`, () => {
      const [first, ...later] = answers(witness, situation, {}, situation);
      assert.match(first, /^no: the node has just started, and /);
      assert.match(first, reason);
      assert.deepEqual(later, ['yes: witness', 'yes: witness']);
    });
  }

  it('does not wait for a replica that no node could become, nor for a shard without slots', () => {
    const undersized = cluster({ replicas: [] }, { nodes: [p, witness] });
    const adding = cluster();
    const shards = [...adding.shards, { ...adding.shards[0], id: 2, primary: undefined, replicas: [] }];
    for (const topology of [undersized, { ...adding, shards }])
      assert.deepEqual(answers(p, { topology }), ['yes: primary of shard 1']);
  });
});

describe('the readiness of a machine', () => {
  it('is refused while another of its nodes is not ready, or does not answer', async () => {
    let reply: [number, string] = [200, 'ready: spare\n'];
    const sibling = createServer((_, response) => response.writeHead(reply[0]).end(reply[1]));
    await once(sibling.listen(0, '127.0.0.1'), 'listening');
    const httpPort = (sibling.address() as AddressInfo).port - 1;
    const machine = new MachineReadiness(
      resolve({ port: 7000, httpPort, cluster: { machinePorts: [7000, 7001] } }),
    );
    try {
      assert.equal(await machine.refusal(), undefined);
      reply = [503, 'not ready: the node is starting\n'];
      assert.deepEqual(await machine.refusal(), {
        isReady: false,
        reason: 'port 7001: the node is starting',
      });
    } finally {
      await once(sibling.close(), 'close');
    }
    assert.equal((await machine.refusal())?.reason, 'port 7001: the node does not answer');
  });
});

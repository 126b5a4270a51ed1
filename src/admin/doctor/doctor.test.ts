import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { newIncarnation, type Topology, type TopologyNode } from '../../topology/index.js';
import type { FailureKind } from '../connection/node-errors.js';
import { summarize } from '../view/cluster-summary.js';
import type { ClusterView } from '../view/cluster-view.js';
import {
  nodeNamed,
  nodesNamed,
  topologyOf,
  type ViewChanges,
  viewOf,
  wellStatus,
} from '../view/fake-cluster.testkit.js';
import { examine } from './doctor.js';
import type { FindingKind } from './finding.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });

function found(of: Topology | undefined, all: readonly TopologyNode[], changes: ViewChanges = {}): string[] {
  const view = viewOf(of, all, changes);
  return examine(view, summarize(view)).map(({ level, what }) => `${level} ${what}`);
}

/** Returns the first finding of this kind as one string. */
function adviceOn(view: ClusterView, kind: FindingKind): string {
  const finding = examine(view, summarize(view)).find((one) => one.kind === kind);
  return `${finding?.what}. ${finding?.remedy}`;
}

const primaries = (more: Partial<Topology['shards'][number]>): Topology => ({
  ...topology,
  shards: topology.shards.map((shard, i) => (i === 0 ? { ...shard, ...more } : shard)),
});

describe('the doctor', () => {
  it('finds nothing in a healthy cluster', () => {
    assert.deepEqual(found(topology, nodes), []);
  });

  it('names the target that holds up a move because it lacks the memory for keys without a TTL', () => {
    const { slots } = topologyOf({ shards: 1, replicas: 1, nodes });
    const target = 1 + nodes.findIndex(({ node }) => node === topology.shards[1].primary?.node);
    const view = viewOf({ ...topology, slots }, nodes, { says: { [target]: { lacksRoomForMove: true } } });
    assert.match(
      adviceOn(view, 'resize-held-up'),
      /the primary of shard 2, lacks the memory .* all nodes of shard 2/,
    );
  });

  it('says that a node was shut down, unless something answers at its address again', () => {
    const members = wellStatus(nodes[0], topology).members.map((member, i) =>
      i === 5 ? { ...member, state: 'left' as const } : member,
    );
    const says = { 1: { members } };
    for (const absence of [{ away: [6] }, { outOfReach: [6] }])
      assert.deepEqual(found(topology, nodes, { ...absence, says }), ['wrong 10.0.0.6:6379 was shut down']);
    assert.match(found(topology, nodes, { refusing: [6], says })[0], /WRONGPASS/);
  });

  it('names the shard or the node of a finding as data', () => {
    const view = viewOf(primaries({ replicas: [] }), nodes, { outOfReach: [6], away: [5] });
    const subjects = examine(view, summarize(view)).map(({ what, remedy, level, ...subject }) => subject);
    assert.deepEqual(subjects, [
      { kind: 'node-down', node: nodes[4].node, problemKind: 'nothing-listens' },
      { kind: 'node-refuses-command', node: nodes[5].node, problemKind: 'out-of-reach' },
      { kind: 'replica-missing', shard: 1 },
    ]);
  });

  it('reports missing primaries, replicas, voters and leaders as wrong', () => {
    assert.match(found(undefined, nodes)[0], /^wrong No cluster has been created yet/);
    assert.match(found(primaries({ primary: undefined }), nodes)[0], /^wrong Shard 1 has no primary/);
    const [replica] = topology.shards[0].replicas;
    const late = primaries({ replicas: [{ ...replica, isInSync: false }] });
    assert.deepEqual(found(late, nodes), [
      'wrong Shard 1 has no in-sync replica. If its primary 10.0.0.1:6379 fails, its keys will be lost',
    ]);
    assert.deepEqual(found(topology, nodes, { away: [6] }), [
      'wrong 10.0.0.6:6379 does not answer (nothing listens there)',
    ]);
    assert.match(
      found(topology, nodes, { away: [1] }).join('\n'),
      /The voter 10\.0\.0\.1:6379 does not answer \(nothing/,
    );
    assert.match(
      found(topology, nodes, { away: [1, 2, 3] }).join('\n'),
      /^wrong 3 of 5 voters do not answer\. Without a majority/m,
    );
    const copy = { ...(viewOf(topology, nodes).nodes[0].status?.copy as object), leaseLeftMs: 0 } as never;
    assert.match(
      found(topology, nodes, { says: { 1: { copy } } })[0],
      /^wrong Shard 1 does not accept writes/,
    );
    assert.match(
      found(topology, nodes, { says: { 1: { role: 'follower' } } })[0],
      /^wrong The voters have not elected a leader/,
    );
  });

  it('reports nodes with different eviction policies', () => {
    const view = viewOf(topology, nodes);
    const foundWith = (policyOf: (i: number) => 'lru' | 's3fifo') => {
      const reports = view.nodes.map((report, i) => ({
        ...report,
        eviction: { policy: policyOf(i), canEstimate: true, estimate: undefined },
      }));
      return examine({ ...view, nodes: reports }, summarize(view)).map(({ what }) => what);
    };
    assert.deepEqual(
      foundWith(() => 's3fifo'),
      [],
    );
    assert.match(
      foundWith((i) => (i === 1 ? 's3fifo' : 'lru'))[0],
      /10\.0\.0\.1:6379 uses lru, and 10\.0\.0\.2:6379 uses s3fifo/,
    );
  });

  it('reports an isolated node, a full disk, and restarted nodes without a majority', () => {
    const others = Object.fromEntries(
      nodes.map((_, i) => {
        const { members = [] } = viewOf(topology, nodes).nodes[i].status ?? {};
        return [i + 1, { members: members.filter(({ node }) => node !== nodes[5].node) }];
      }),
    );
    const says = { ...others, 6: { version: 0, members: [] } };
    assert.deepEqual(found(topology, nodes, { says }), [
      'wrong 10.0.0.6:6379 is reachable from this machine, but no other node can reach it',
    ]);
    assert.match(
      found(topology, nodes, { says: { 2: { diskProblem: 'ENOSPC: no space left' } } })[0],
      /^wrong 10\.0\.0\.2:6379 cannot write to its data directory.*ENOSPC/,
    );
    const restarted = found(undefined, nodes.slice(0, 1), { says: { 1: { clusterId: 'c-1' } } });
    assert.equal(restarted.length, 1);
    assert.match(restarted[0], /^wrong The reachable nodes belong to the cluster c-1, but/);
  });

  it('names the smaller side of a partition, whose nodes still reach each other', () => {
    const isInMinority = (i: number): boolean => i >= 4;
    for (const lost of ['dead', 'left'] as const) {
      const seenBy = (i: number) =>
        wellStatus(nodes[i], topology).members.map((member, j) =>
          isInMinority(i) === isInMinority(j) ? member : { ...member, state: lost },
        );
      const says = Object.fromEntries(nodes.map((_, i) => [i + 1, { members: seenBy(i) }]));
      assert.deepEqual(found(topology, nodes, { says }), [
        'wrong 10.0.0.5:6379 is reachable from this machine, but most voters cannot reach it, so it cannot vote',
        'wrong 10.0.0.6:6379 is reachable from this machine, but most voters cannot reach it',
      ]);
      assert.deepEqual(summarize(viewOf(topology, nodes, { says })).reasons, [
        'most voters cannot reach 10.0.0.5:6379',
        'most voters cannot reach 10.0.0.6:6379',
      ]);
    }
  });

  it('ignores a replica with more memory, with nearly as much, or with an unknown amount', () => {
    const view = viewOf(topology, nodes);
    const primaries = topology.shards.map(({ primary }) => primary?.node);
    const findingsWith = (replicaBytes: number | undefined): number => {
      const reports = view.nodes.map((report) => {
        const maxMemoryBytes = primaries.includes(report.node) ? 2 ** 30 : replicaBytes;
        return maxMemoryBytes === undefined ? report : { ...report, maxMemoryBytes };
      });
      return examine({ ...view, nodes: reports }, summarize(view)).length;
    };
    assert.deepEqual([2 ** 31, 2 ** 30 - 4096, undefined, 2 ** 29].map(findingsWith), [0, 0, 0, 3]);
  });

  it('distinguishes a node that rejects this command from a node that is down', () => {
    assert.deepEqual(found(topology, nodes, { refusing: [1, 2, 3] }), [
      'wrong 10.0.0.1:6379 is reachable from the other nodes, but this command cannot query it (WRONGPASS)',
      'wrong 10.0.0.2:6379 is reachable from the other nodes, but this command cannot query it (WRONGPASS)',
      'wrong 10.0.0.3:6379 is reachable from the other nodes, but this command cannot query it (WRONGPASS)',
    ]);
  });

  it('advises on the certificate, and not on a restart, if the TLS handshake with a node fails', () => {
    const members = wellStatus(nodes[0], topology).members.map((member, i) =>
      i === 0 ? { ...member, state: 'dead' as const } : member,
    );
    const says = Object.fromEntries([2, 3, 4, 5, 6].map((i) => [i, { members }]));
    const remedies: [FailureKind, RegExp][] = [
      ['certificate-expired', /Renew .* SIGHUP/],
      ['certificate-untrusted', /authority/],
      ['certificate-for-other-host', /announced address/],
      ['client-certificate-rejected', /client certificate/],
    ];
    for (const [problemKind, remedy] of remedies)
      for (const [kind, changes] of [
        ['node-refuses-command', {}],
        ['node-down', { says }],
      ] as const) {
        const view = viewOf(topology, nodes, { ...changes, refusing: [1] });
        const advice = adviceOn(
          { ...view, nodes: view.nodes.with(0, { ...view.nodes[0], problemKind }) },
          kind,
        );
        assert.match(advice, remedy);
        assert.doesNotMatch(advice, /Restart|password/);
      }
  });

  it('does not advise restarting a primary that has restarted already', () => {
    const replica = nodes.findIndex(({ node }) => node === topology.shards[0].replicas[0].node) + 1;
    const restarted = { incarnation: newIncarnation(9, 0), copy: { role: 'none' } as never };
    const adviceIf = (changes: ViewChanges) => adviceOn(viewOf(topology, nodes, changes), 'primary-failed');
    assert.match(
      adviceIf({ says: { 1: restarted }, outOfReach: [replica] }),
      new RegExp(`10.0.0.1:6379 has restarted\\. Only 10.0.0.${replica}:6379 may still have`),
    );
    assert.match(adviceIf({ says: { 1: restarted, [replica]: restarted } }), /All copies .* have restarted/);
    assert.match(adviceIf({ away: [1, replica] }), /has failed\. Only 10.0.0.1:6379 and 10.0.0.\d:6379 may/);
  });

  it('does not believe that a node is alive on the word of a single node, which may be cut off itself', () => {
    const lines = found(topology, nodes, { outOfReach: [2, 3, 4, 5, 6] });
    assert.ok(!lines.some((line) => line.includes('is reachable from the other nodes')), lines.join('\n'));
    assert.match(
      found(topology, nodes, { outOfReach: [6] })[0] ?? '',
      /6:6379 is reachable from the other nodes/,
    );
  });

  it('reports a missing spare only as a risk', () => {
    const seven = nodesNamed(7);
    const spare = topologyOf({ shards: 3, replicas: 1, nodes: seven });
    assert.ok(!spare.voters.includes(seven[6].node));
    assert.deepEqual(found(spare, seven, { away: [7] }), [
      'risky 10.0.0.7:6379 does not answer (nothing listens there), but the cluster does not currently need it',
    ]);
    assert.equal(summarize(viewOf(spare, seven, { away: [7] })).state, 'ok');
  });

  it('reports risks that would make the next failure worse', () => {
    const risky = (of: Topology, all = nodes, changes: ViewChanges = {}) => {
      const [first, ...others] = found(of, all, changes);
      assert.deepEqual(others, []);
      return first;
    };
    const alone = topologyOf({ shards: 3, replicas: 0, nodes });
    assert.match(found(alone, nodes).join('\n'), /^risky Shard 1 has no replicas/);
    const zones = nodes.map((node, i) => ({ ...node, zone: i % 2 === 0 ? 'a' : 'b' }));
    const spread = topologyOf({ shards: 3, replicas: 1, nodes: zones });
    assert.match(risky(spread, zones), /^risky 3 of 5 voters share the zone a\./);
    const together = {
      ...topology,
      nodes: topology.nodes.map((node) => ({ ...node, host: node.host.replace(/[14]$/, '1') })),
    };
    assert.match(risky(together), /^risky 2 nodes of shard 1 share the host 10\.0\.0\.1/);
    const local = nodes.map((node, i) => ({ ...node, host: '127.0.0.1', port: 7000 + i }));
    assert.match(
      risky(topologyOf({ shards: 3, replicas: 1, nodes: local }), local),
      /^risky All nodes are on one host/,
    );
    const two = nodesNamed(2);
    assert.match(
      risky(topologyOf({ shards: 1, replicas: 1, nodes: two }), two),
      /^risky 10\.0\.0\.1:6379 is the only voter/,
    );
    const four = {
      ...topology,
      voters: topology.voters.slice(0, 4),
      previousVoters: topology.voters.slice(0, 4),
    };
    assert.match(risky(four), /^risky The cluster has 4 voters\. That gives the same fault tolerance as 3/);
    const changing = { ...topology, previousVoters: topology.voters.slice(0, 3) };
    assert.match(risky(changing), /^risky The set of voters is changing/);
    assert.match(
      risky(topology, nodes, { skewMs: { 2: 3000 } }),
      /clocks of 10\.0\.0\.2:6379 and .* are 3 s apart/,
    );
    assert.match(found(topology, nodes, { skewMs: { 2: 3_600_000 } })[0], /^wrong The clocks .* 3600 s/);
    assert.match(
      risky(topology, nodes, { says: { 2: { nuthatch: '0.2.0' } } }),
      /run different versions of Nuthatch: 0\.1\.0/,
    );
    assert.match(
      risky({ ...topology, version: 9 }, nodes, {
        says: Object.fromEntries(nodes.map((_, i) => [i + 1, { version: i === 1 ? 8 : 9 }])),
      }),
      /is at version 9, but 10\.0\.0\.2:6379 still has version 8$/,
    );
    assert.match(
      risky(topology, nodes, { says: { 1: { acceptedVersion: 2 } } }),
      /version 2 .* not committed/,
    );
    const lagging = viewOf(topology, nodes).nodes[0].status?.copy as never as { followers: object[] };
    const copy = { ...lagging, followers: [{ ...lagging.followers[0], lagMs: 2500 }] } as never;
    assert.match(risky(topology, nodes, { says: { 1: { copy } } }), /is 2\.5 s behind/);
    assert.match(
      risky(topology, [...nodes, nodeNamed(7)], { says: { 7: { clusterId: 'c-2' } } }),
      /another cluster, c-2/,
    );
  });

  it('says whether the cluster will separate copies and voters that share a host by itself', () => {
    const remedies = (hosts: readonly number[]) => {
      const placed = nodes.map((node, i) => ({ ...node, host: `10.0.0.${hosts[i]}`, port: 7000 + i }));
      const view = viewOf({ ...topology, nodes: placed }, placed);
      return examine(view, summarize(view))
        .map(({ what, remedy }) => `${what}. ${remedy}`)
        .join('\n');
    };
    assert.match(
      remedies([1, 2, 3, 1, 2, 3]),
      /of shard 1 share the host 10\.0\.0\.1\..* Wait for the cluster to move/,
    );
    assert.match(remedies([1, 1, 1, 1, 2, 2]), /of shard 1 share .* on a host other than 10\.0\.0\.1\./);
    assert.match(remedies([1, 1, 1, 2, 2, 2]), /3 of 5 voters share the host .* only needs a witness/);
    assert.match(
      remedies([1, 1, 1, 2, 2, 3]),
      /3 of 5 voters share the host .* chooses other voters by itself/,
    );
  });

  it('counts the host of a witness when it checks how the voters are spread', () => {
    const three = [nodeNamed(1), nodeNamed(2), nodeNamed(3, { holdsData: false })];
    assert.deepEqual(found(topologyOf({ shards: 1, replicas: 1, nodes: three }), three), []);
  });
});

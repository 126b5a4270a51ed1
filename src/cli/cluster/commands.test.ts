import assert from 'node:assert/strict';
import { afterAll, describe, it } from 'vitest';
import {
  type AdminRefusal,
  clockProblem,
  handOver,
  init,
  initiatorAmong,
  planHandOver,
  planInit,
} from '../../admin/index.js';
import {
  FakeCluster,
  nodeNamed,
  nodesNamed,
  topologyOf,
  viewOf,
  wellStatus,
} from '../../admin/view/fake-cluster.testkit.js';
import { applyChange, isRefusal } from '../../topology/index.js';
import { refusalText } from '../text/refusal-text.js';

const clusters: FakeCluster[] = [];
afterAll(() => clusters.map((cluster) => cluster.close()));

async function started(count: number, isBegun: boolean): Promise<FakeCluster> {
  const cluster = await FakeCluster.start(count);
  clusters.push(cluster);
  if (isBegun) cluster.topology = topologyOf({ shards: 1, replicas: count - 1, nodes: cluster.nodes });
  return cluster;
}

const asked = ({ nodes }: FakeCluster, i = 0) => ({ host: '127.0.0.1', port: nodes[i].port, password: '' });
const plan = ({ nodes }: FakeCluster, shards?: number) => ({
  nodes,
  shards,
  replicas: 1,
  access: { password: '' },
});

function textOf(result: object | number | undefined): string {
  assert.ok(typeof result === 'object' && 'refused' in result, 'the request is refused');
  return refusalText(result as AdminRefusal);
}

describe('cluster init', () => {
  it('is sent to the first node, with all addresses and as many shards as possible', async () => {
    const cluster = await started(5, false);
    cluster.onCommand = () => {
      cluster.topology = topologyOf({ shards: 2, replicas: 1, nodes: cluster.nodes });
      return '+OK';
    };
    assert.deepEqual(await init(plan(cluster)), { shards: 2, replicas: 1 });
    const names = cluster.nodes.map(({ port, busPort }) => `127.0.0.1:${port}@${busPort}`);
    assert.deepEqual(cluster.commands, [`1: CLUSTER INIT 2 1 ${names.join(' ')}`]);
  });

  it('takes one address to mean all nodes that were started together with it', async () => {
    for (const listed of [[2], [2, 0]]) {
      const cluster = await started(4, false);
      const ports = cluster.nodes.map(({ port }) => port);
      cluster.says = { machinePorts: ports };
      cluster.onCommand = () => {
        cluster.topology = topologyOf({ shards: 2, replicas: 1, nodes: cluster.nodes });
        return '+OK';
      };
      const nodes = listed.map((i) => cluster.nodes[i]);
      assert.deepEqual(await init({ ...plan(cluster), nodes }), { shards: 2, replicas: 1 });
      const sent = [...cluster.commands[0].matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port]) => Number(port));
      assert.deepEqual(sent.toSorted(), ports.toSorted());
    }
  });

  it('leaves spares on uneven machines by default, unless the nodes were started one by one', () => {
    const uneven = (machinePorts: number[]) =>
      [1, 1, 1, 1, 2, 2].map((machine, i) => {
        const node = nodeNamed(i + 1, { host: `10.0.0.${machine}`, port: 7000 + i });
        return {
          address: `${node.host}:${node.port}`,
          status: { ...wellStatus(node, undefined), machinePorts },
        };
      });
    assert.equal(planInit(uneven([7000]), undefined, 1), 2);
    assert.equal(planInit(uneven([7000]), 3, 1), 3);
    assert.equal(planInit(uneven([]), undefined, 1), 3);
  });

  it('sends a write lease only if it is not the default', async () => {
    const cluster = await started(2, false);
    cluster.onCommand = () => '-ERR no';
    for (const writeLeaseMs of [500, 1500]) await assert.rejects(init({ ...plan(cluster), writeLeaseMs }));
    assert.match(cluster.commands[0], / WRITELEASE 500$/);
    assert.doesNotMatch(cluster.commands[1], /WRITELEASE/);
  });

  it('reports all problems before it creates anything', async () => {
    const cluster = await started(3, true);
    cluster.stop(3);
    const done = await init(plan(cluster));
    assert.deepEqual(
      textOf(done)
        .split('\n')
        .map((line) => line.replace(/127\.0\.0\.1:\d+(@\d+)?/, 'X').slice(0, 30)),
      ['X already belongs to the clust', 'X already belongs to the clust', 'Nothing is listening on X. Sta'],
    );
    assert.deepEqual(cluster.commands, []);
  });

  it('suggests starting a node only if nothing is listening on its address', async () => {
    const cluster = await started(1, false);
    const secure = { isChecked: false, ca: undefined, cert: undefined, key: undefined };
    const done = await init({ ...plan(cluster), access: { ...plan(cluster).access, tls: secure } });
    assert.doesNotMatch(textOf(done), /Start a node/);
  });

  it('rejects too few data nodes, a node that is listed twice, and a copied data directory', () => {
    const of = (node: ReturnType<typeof nodeNamed>) => ({
      address: node.host,
      status: wellStatus(node, undefined),
    });
    const three = [of(nodeNamed(1)), of(nodeNamed(2)), of(nodeNamed(3, { holdsData: false }))];
    assert.equal(planInit(three, undefined, 1), 1);
    assert.equal(
      textOf(planInit(three, 2, 1)),
      'A cluster of 2 shards with 1 replica each needs 4 data nodes, but you listed only 2. Witnesses do not count. List more nodes, or lower --shards or --replicas.',
    );
    assert.match(textOf(planInit(three, undefined, 2)), /1 shard with 2 replicas each needs 3/);
    assert.match(textOf(planInit([three[0], three[0]], 1, 0)), /are the same node\. List it only once/);
    const [first] = three;
    const copied = { ...first, status: { ...first.status, incarnation: '2-b' } };
    assert.match(textOf(planInit([first, copied], 1, 0)), /one data directory is a copy of the other/);
  });

  it('is sent to the same future voter regardless of the order of the nodes', () => {
    const of = (node: ReturnType<typeof nodeNamed>) => ({
      address: node.host,
      status: wellStatus(node, undefined),
    });
    assert.equal(initiatorAmong(nodesNamed(6).map(of)), 0);
    assert.equal(initiatorAmong(nodesNamed(6).reverse().map(of)), 5);
    const witnesses = [4, 5, 6, 7, 8].map((i) => nodeNamed(i, { holdsData: false }));
    assert.equal(initiatorAmong([...nodesNamed(3), ...witnesses].map(of)), 3);
  });

  it('reports an error reply from the node', async () => {
    const cluster = await started(2, false);
    cluster.onCommand = () => '-ERR no';
    await assert.rejects(init(plan(cluster, 1)), /rejected CLUSTER INIT: ERR no/);
  });
});

describe('cluster failover', () => {
  it('refuses to promote a replica whose clock is wrong', () => {
    const nodes = nodesNamed(4);
    const topology = topologyOf({ shards: 2, replicas: 1, nodes });
    const plan = planHandOver(topology, 1, undefined);
    assert.ok(!isRefusal(plan));
    const replica = nodes.findIndex(({ node }) => node === topology.shards[0].replicas[0].node) + 1;
    const why = (ms: number) =>
      clockProblem(viewOf(topology, nodes, { skewMs: { [replica]: ms } }), topology, plan);
    assert.match(
      textOf(why(3_600_000)),
      /is 3600 s ahead of the primary's clock, so keys would expire too early/,
    );
    assert.match(textOf(why(-60_000)), /is 60 s behind the primary's clock, so keys would expire too late/);
    assert.equal(why(5_000), undefined);
  });

  it('asks the primary to hand over, and waits until the new primary accepts writes', async () => {
    const cluster = await started(3, true);
    const before = cluster.topology as NonNullable<typeof cluster.topology>;
    const [shard] = before.shards;
    cluster.onCommand = (_, words) => {
      const to = shard.replicas.find(({ node }) => node === words[2]) ?? shard.replicas[0];
      const change = {
        kind: 'hand-over',
        shard: 1,
        epoch: 1,
        reason: 'asked',
        from: shard.primary,
        to,
      } as never;
      const after = applyChange(before, change);
      if (isRefusal(after)) return `-ERR ${after.refused}`;
      cluster.topology = { ...after, version: 2 } as typeof before;
      return '+OK';
    };
    const [, second] = shard.replicas;
    const replica = cluster.nodes.find(({ node }) => node === second.node);
    const done = await handOver(asked(cluster, 1), 1, `127.0.0.1:${replica?.port}`);
    assert.ok(!isRefusal(done));
    assert.equal(done.to, `127.0.0.1:${replica?.port}`);
    assert.equal(done.epoch, 2);
    assert.deepEqual(cluster.commands, [`1: CLUSTER HANDOVER ${second.node}`]);
  });

  it('explains why a failover is not possible', async () => {
    const nodes = nodesNamed(4);
    const topology = topologyOf({ shards: 2, replicas: 1, nodes });
    const why = (of: typeof topology, id: number, to?: string) => textOf(planHandOver(of, id, to));
    assert.match(why(topology, 3), /no shard 3\. Use one of these shard numbers: 1, 2/);
    assert.match(why(topology, 1, 'x'), /x matches no node/);
    assert.match(why(topology, 1, 'n-'), /n- matches several nodes/);
    assert.match(
      why(topology, 1, nodes[3].node),
      /is not an in-sync replica of shard 1\. Use 10\.0\.0\.3:6379/,
    );
    const [first, ...others] = topology.shards;
    const bare = { ...topology, shards: [{ ...first, replicas: [] }, ...others] };
    assert.match(why(bare, 1), /no in-sync replica/);
    const cluster = await started(2, true);
    cluster.stop(1);
    const refused = await handOver(asked(cluster, 1), 1, undefined);
    assert.match(textOf(refused), /does not answer \(nothing listens/);
  });
});

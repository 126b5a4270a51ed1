import assert from 'node:assert/strict';
import { afterAll, describe, it } from 'vitest';
import { viewCluster } from './cluster-view.js';
import { FakeCluster, nodeNamed, nodesNamed, topologyOf, wellStatus } from './fake-cluster.testkit.js';
import { readStatus } from './read-status.js';

const clusters: FakeCluster[] = [];
afterAll(() => clusters.map((cluster) => cluster.close()));

async function started(count: number, isBegun: boolean): Promise<FakeCluster> {
  const cluster = await FakeCluster.start(count);
  clusters.push(cluster);
  if (isBegun) cluster.topology = topologyOf({ shards: 1, replicas: count - 1, nodes: cluster.nodes });
  return cluster;
}

const asked = ({ nodes }: FakeCluster, i = 0) => ({ host: '127.0.0.1', port: nodes[i].port, password: '' });

describe('a view of a cluster', () => {
  it('asks all nodes that the first one knows, and reports why some do not answer', async () => {
    const cluster = await started(3, true);
    cluster.stop(2);
    const { topology, nodes } = await viewCluster(asked(cluster));
    assert.deepEqual(topology, cluster.topology);
    assert.equal(nodes.filter(({ status }) => status !== undefined).length, 2);
    assert.match(
      nodes.find(({ node }) => node === cluster.nodes[1].node)?.problem ?? '',
      /^nothing listens there/,
    );
  });

  it('fails if the server is not a cluster node', async () => {
    const cluster = await started(1, false);
    const one = asked(cluster);
    cluster.nodes[0] = nodeNamed(1, { node: '' });
    await assert.rejects(viewCluster(one), /did not reply to CLUSTER STATUS with a valid status/);
    cluster.close();
    await assert.rejects(viewCluster(one), /Nothing is listening/);
  });
});

describe('CLUSTER STATUS', () => {
  it('is parsed back into the status that was serialized', () => {
    const nodes = nodesNamed(2);
    const status = wellStatus(nodes[0], topologyOf({ shards: 1, replicas: 1, nodes }));
    assert.deepEqual(readStatus(JSON.stringify(status)), status);
    const move = {
      source: 1,
      target: 2,
      slots: 3,
      phase: 'copying',
      reason: 'r',
      progress: 0.5,
      copiedBytes: 4,
    };
    const moving = { ...status, machinePorts: [1, 2], isResizing: true, move };
    assert.deepEqual(readStatus(JSON.stringify(moving)), moving);
  });

  it('is parsed even if fields are missing or unknown, and control characters are removed', () => {
    const status = readStatus(
      '{"node":"n","more":1,"members":[{"state":"new"},7],"timeline":[{"text":"a\\u001b[2Jb"}]}',
    );
    assert.equal(status?.members[1].state, 'alive');
    assert.equal(status?.timeline[0].text, 'a [2Jb');
    for (const text of ['', '7', 'null', '{}', '{"node":7}']) assert.equal(readStatus(text), undefined, text);
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { prepareForget } from '../../admin/index.js';
import { FakeCluster, nodeNamed, topologyOf } from '../../admin/view/fake-cluster.testkit.js';
import { isRefusal } from '../../topology/index.js';
import { refusalText } from '../text/refusal-text.js';

describe('cluster forget', () => {
  it('refuses running and unknown nodes, and finds a dead node whose address has been taken over', async (t) => {
    const cluster = await FakeCluster.start(4);
    t.onTestFinished(() => cluster.close());
    const { port } = cluster.nodes[3];
    const dead = nodeNamed(9, { host: '127.0.0.1', port });
    cluster.topology = topologyOf({ shards: 1, replicas: 1, nodes: [...cluster.nodes, dead] });
    cluster.says = {
      members: cluster.nodes.map((node) => ({ ...node, address: `127.0.0.1:${node.port}`, state: 'alive' })),
    };
    const asked = { host: '127.0.0.1', port: cluster.nodes[0].port, password: '' };
    const outcome = async (name: string) => {
      const prepared = await prepareForget(asked, [name], () => assert.fail('nothing has to be awaited'));
      return isRefusal(prepared) ? refusalText(prepared) : prepared.nodes.map(({ node }) => node).join();
    };
    assert.equal(await outcome(`127.0.0.1:${port}`), dead.node);
    assert.match(await outcome(cluster.nodes[3].node), /is still running/);
    assert.match(await outcome('127.0.0.1'), /are still running/);
    assert.match(
      await outcome('redis://a:secret@b/\u001b'),
      /^redis:\/\/\*\*\*@b\/\\u001b is not the address or the id/,
    );
    assert.deepEqual(cluster.commands, []);
  });
});

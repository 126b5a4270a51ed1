import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, it } from 'node:test';
import { isRefusal } from '../../topology/index.js';
import { FakeCluster, nodeNamed, topologyOf } from './fake-cluster.testkit.js';
import { prepareForget } from './forget.js';
import { namedNodes } from './named-nodes.js';

describe('the name of a node', () => {
  const members = [
    nodeNamed(1, { node: 'n-abcdef012345' }),
    nodeNamed(2, { node: 'n-abcdef987654', host: '10.0.0.1', port: 60_000, busPort: 40_000 }),
    nodeNamed(3, { host: 'fd00::3' }),
    nodeNamed(4, { host: 'Cache-4.test' }),
    nodeNamed(5, { host: '127.0.0.1', port: 7000 }),
  ];
  const found = async (name: string) => {
    const { nodes, isAmbiguous } = await namedNodes(members, name);
    return `${nodes.map((node) => members.indexOf(node) + 1).join()}${isAmbiguous ? '?' : ''}`;
  };

  it('is an address, a machine or an id, in any common spelling', async () => {
    const redisId = createHash('sha1').update('node:n-abcdef012345').digest('hex');
    const expected = {
      '1': [
        '10.0.0.1:6379',
        ' redis://10.0.0.1:6379/',
        '10.0.0.1:6379@16379',
        'N-ABCDEF012345',
        'abcdef01',
        redisId,
      ],
      '2': ['10.0.0.1:60000', '60000', ':60000'],
      '1,2': ['10.0.0.1'],
      '3': ['[fd00::3]:6379', 'fd00:0::3', '[FD00::0:3]'],
      '4': ['cache-4.test:6379', 'CACHE-4.test'],
      '5': ['localhost:7000', 'localhost'],
      '1,2?': ['n-abcdef'],
      '1,3,4?': ['6379'],
      '': ['', 'n-ab', '10.0.0.1:1', '10.0.0.9', '10.0.0', 'a b'],
    };
    for (const [numbers, names] of Object.entries(expected))
      for (const name of names) assert.equal(await found(name), numbers, name);
  });
});

describe('cluster forget', () => {
  it('refuses running and unknown nodes, and finds a dead node whose address has been taken over', async (t) => {
    const cluster = await FakeCluster.start(4);
    t.after(() => cluster.close());
    const { port } = cluster.nodes[3];
    const dead = nodeNamed(9, { host: '127.0.0.1', port });
    cluster.topology = topologyOf({ shards: 1, replicas: 1, nodes: [...cluster.nodes, dead] });
    cluster.says = {
      members: cluster.nodes.map((node) => ({ ...node, address: `127.0.0.1:${node.port}`, state: 'alive' })),
    };
    const asked = { host: '127.0.0.1', port: cluster.nodes[0].port, password: '' };
    const outcome = async (name: string) => {
      const prepared = await prepareForget(asked, [name], () => assert.fail('nothing has to be awaited'));
      return isRefusal(prepared) ? prepared.refused : prepared.nodes.map(({ node }) => node).join();
    };
    assert.equal(await outcome(`127.0.0.1:${port}`), dead.node);
    assert.match(await outcome(cluster.nodes[3].node), /is still running/);
    assert.match(await outcome('127.0.0.1'), /are still running/);
    assert.match(
      await outcome('redis://a:secret@b/\u001b'),
      /^redis:\/\/\*\*\*@b\/\\u001b is not the address or the id/,
    );
    assert.deepEqual(cluster.commands, []);
    cluster.says = { ...cluster.says, features: [] };
    assert.match(await outcome(dead.node), /^All nodes that answer run an older release/);
  });
});

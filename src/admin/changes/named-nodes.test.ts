import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, it } from 'vitest';
import { nodeNamed } from '../view/fake-cluster.testkit.js';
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

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Reply, ReplyMap } from '../../../../resp/index.js';
import { ownLine } from '../../../drivers/redis/node-lines.js';
import { isOutdated, ownIds, redisTopology } from './redis-topology.js';

const NODES = `a 10.0.0.1:6379@16379 myself,master - 0 0 7 connected 0-99 101 [5->-b]
b 10.0.0.2:6379@16379,b.example master - 0 0 3 connected 100 102-16383
c 10.0.0.3:6379@16379 slave a 0 0 7 connected
`;

const topologyOf = (slots: Reply<string>, nodes = NODES) =>
  redisTopology(slots, nodes, 'seed.example', 1, { readsReplicas: true });

function addressesOf(slots: Reply<string>): string[] {
  return topologyOf(slots).nodes.map(({ host, port }) => `${host} ${port}`);
}

test('the address of a node is read from every form of endpoint', () => {
  const named = (endpoint: string | null, more: Reply<string> = []): Reply<string> => [
    [0, 16_383, [endpoint, 7000, 'a', more]],
  ];
  assert.deepEqual(addressesOf(named('10.0.0.1')), ['10.0.0.1 7000']);
  assert.deepEqual(addressesOf(named('::1')), ['::1 7000']);
  assert.deepEqual(addressesOf(named('a.example', ['ip', '10.0.0.1'])), ['a.example 7000']);
  // These stand for the host of the node that was asked.
  assert.deepEqual(addressesOf(named(null)), ['seed.example 7000']);
  assert.deepEqual(addressesOf(named('')), ['seed.example 7000']);
  // The cluster announces host names, but this node has none. Its IP address is in a map (RESP3) or a list (RESP2).
  assert.deepEqual(addressesOf(named('?', ['ip', '10.0.0.1'])), ['10.0.0.1 7000']);
  assert.deepEqual(addressesOf(named('?', new ReplyMap(['ip', '10.0.0.1']))), ['10.0.0.1 7000']);
  assert.deepEqual(addressesOf(named('?')), []);
});

test('a shard has the slot ranges of its primary, in whatever order nodes list them', () => {
  const [a, b, c]: Reply<string>[] = ['a', 'b', 'c'].map((id, i) => [`10.0.0.${i + 1}`, 6379, id, []]);
  const ranges: Reply<string>[] = [
    [0, 99, a, c],
    [100, 100, b],
    [101, 101, a, c],
    [102, 16_383, b],
  ];
  const topology = topologyOf(ranges);
  assert.deepEqual(
    topology.shards.map(({ id, epoch, primary, replicas }) => [
      id,
      epoch,
      primary?.incarnation,
      replicas.length,
    ]),
    [
      [0, 7, 'a', 1],
      [100, 3, 'b', 0],
    ],
  );
  assert.deepEqual(
    topology.slots.map(({ first, shard }) => [first, shard]),
    [
      [0, 0],
      [100, 100],
      [101, 0],
      [102, 100],
    ],
  );
  assert.deepEqual(topologyOf([...ranges].reverse()), topology);
});

test('a topology is outdated if a slot has an owner with a lower epoch', () => {
  const owned = (id: string, epoch: number) =>
    topologyOf([[0, 16_383, [id, 6379, id, []]]], `${id} x:1@1 master - 0 0 ${epoch} connected\n`);
  assert.ok(isOutdated(owned('a', 1), owned('b', 2)));
  assert.ok(!isOutdated(owned('b', 2), owned('a', 1)));
  assert.ok(!isOutdated(owned('a', 2), owned('b', 2)));
  // Without epochs, the topology that was read last is used.
  assert.ok(!isOutdated(topologyOf([[0, 1, ['a', 6379, 'a', []]]], ''), topologyOf([], '')));
});

test('the epoch of an owner does not count if the owner is gone and another node has its address', () => {
  const owned = (...copies: Reply<string>[]) => topologyOf([[0, 16_383, ...copies]]);
  const known = owned(['x', 6379, 'a']);
  assert.ok(!isOutdated(owned(['x', 6379, 'b']), known));
  assert.ok(isOutdated(owned(['y', 6379, 'b']), known), 'the sender may not have met the owner yet');
  assert.ok(isOutdated(owned(['x', 6379, 'b'], ['y', 6379, 'a']), known), 'the owner has only moved');
});

test('CLUSTER NODES tells the role of a node, its slots, and whether they are migrating', () => {
  const summaryOf = (reply: string): unknown => {
    const { isPrimary, ranges, migrations } = ownLine(reply) ?? {};
    return { isPrimary, ranges, migrations };
  };
  assert.deepEqual(summaryOf(NODES.replace('[5->-b]', '[5->-b] [100-<-b]')), {
    isPrimary: true,
    ranges: [
      { first: 0, last: 99 },
      { first: 101, last: 101 },
    ],
    migrations: [
      { slot: 5, target: 'b' },
      { slot: 100, target: undefined },
    ],
  });
  const replica = NODES.replace('myself,master', 'master').replace(' slave a', ' myself,slave a');
  assert.deepEqual(summaryOf(replica), { isPrimary: false, ranges: [], migrations: [] });
  assert.equal(ownLine(''), undefined);
});

test('a reply that is not a list of slots causes a clear error', () => {
  for (const reply of ['OK', [1, 2], null]) assert.throws(() => topologyOf(reply), { code: 'PROTOCOL' });
});

test('a proxy stands for all working nodes at its address, but a node does not stand for its predecessor', () => {
  assert.deepEqual(ownIds(NODES), ['a']);
  assert.deepEqual(ownIds(`${NODES}d 10.0.0.1:6379@16379 master - 0 0 8 connected 200\n`), ['a', 'd']);
  assert.deepEqual(ownIds(`${NODES}d 10.0.0.1:6379@16379 slave,nofailover - 0 0 8 connected 200\n`), [
    'a',
    'd',
  ]);
  assert.deepEqual(ownIds(`${NODES}d 10.0.0.1:6379@16379 master - 0 0 8 disconnected 200\n`), ['a']);
  assert.deepEqual(ownIds(`${NODES}d 10.0.0.1:6379@16379 master,fail? - 0 0 8 connected 200\n`), ['a']);
  assert.deepEqual(ownIds(''), []);
});

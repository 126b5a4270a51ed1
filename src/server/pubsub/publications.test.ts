import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, byteString } from '../../base/index.js';
import { MAX_PUBLICATION_BYTES } from '../bus/stream-kinds.js';
import { clusterNode, p, q, r, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import { HostedNode } from '../cluster/shard-host.testkit.js';
import { decodePublications, type Publication, PublicationBatch } from './publication-codec.js';
import { Publications } from './publications.js';

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function publicationOf(channel: string, message: string): Publication {
  return {
    block: Block.of(channel + message),
    channelAt: 0,
    channelLength: channel.length,
    messageAt: channel.length,
    messageLength: message.length,
  };
}

function messagesOf(batch: Uint8Array): string[] {
  return decodePublications(batch).map(({ block, messageAt, messageLength }) =>
    byteString(block, messageAt, messageLength),
  );
}

test('PUBLISH, also in a transaction, is forwarded to the other nodes and returns the number of local subscribers; SPUBLISH is not forwarded', async () => {
  await withMember({}, async (node) => {
    const [subscriber, publisher] = [await node.connect(), await node.connect()];
    await subscriber.ask('SUBSCRIBE', 'news');
    assert.equal(await publisher.ask('PUBLISH', 'news', '1'), 1);
    assert.equal(await publisher.ask('PUBLISH', 'nobody', '2'), 0);
    assert.equal(await publisher.ask('SPUBLISH', 'bar', 'not this'), 0);
    await publisher.ask('MULTI');
    await publisher.ask('PUBLISH', 'news', '3');
    assert.equal(node.member.forwarded.length, 2, 'a queued PUBLISH is not forwarded before EXEC');
    assert.deepEqual(await publisher.ask('EXEC'), [1]);
    assert.deepEqual(node.member.forwarded, [
      ['news', '1'],
      ['nobody', '2'],
      ['news', '3'],
    ]);
  });
});

test('a replica, and a primary without its lease, can publish', async () => {
  await withMember({ self: r }, async (node) => {
    const client = await node.connect();
    assert.equal(await client.ask('PUBLISH', 'news', '1'), 0);
    assert.equal(node.member.forwarded.length, 1);
  });
  await withMember({}, async (node) => {
    node.member.loseLease();
    const client = await node.connect();
    assert.equal(await client.ask('PUBLISH', 'news', '1'), 0);
    assert.equal(node.member.forwarded.length, 1);
  });
});

test('publications of other nodes are delivered to local subscribers, and not forwarded', async () => {
  await withMember({}, async (node) => {
    const subscriber = await node.connect();
    await subscriber.ask('SUBSCRIBE', 'news');
    await subscriber.ask('PSUBSCRIBE', 'n*');
    await subscriber.ask('SSUBSCRIBE', 'bar');
    const { inside } = node;
    const publications = new Publications(inside, inside.log, () =>
      assert.fail('the publication was forwarded'),
    );
    publications.nodes = [q.node];
    const batch = new PublicationBatch();
    for (const [channel, message] of [
      ['news', 'a'],
      ['bar', 'of no shard channel'],
      ['news', 'b'],
    ] as const)
      batch.add(publicationOf(channel, message));
    const receive = (bytes: Uint8Array): void => {
      inside.beginEvent(undefined);
      const deliver = publications.receive(q.node, bytes);
      while (!deliver());
      inside.endEvent();
    };
    receive(batch.take());
    const heard = [];
    while (heard.length < 4) heard.push(await subscriber.reply());
    assert.deepEqual(heard, [
      ['message', 'news', 'a'],
      ['pmessage', 'n*', 'news', 'a'],
      ['message', 'news', 'b'],
      ['pmessage', 'n*', 'news', 'b'],
    ]);
    await nextTurn();
    assert.deepEqual(node.member.forwarded, []);
    const other = await node.connect();
    assert.match(
      `${await other.ask('INFO', 'stats')}`,
      /cluster_publications_received:3\r\ncluster_publications_dropped:0/,
    );
    receive(Uint8Array.of(1, 2, 3));
    assert.equal(inside.stats.publicationsReceived, 3);
  });
});

test('a large batch is delivered in parts, in order', async () => {
  await withMember({}, async ({ inside }) => {
    const heard: number[] = [];
    inside.pubsub.publish = (_, { block, messageAt, messageLength }) =>
      heard.push(Number(byteString(block, messageAt, messageLength)));
    const publications = new Publications(inside, inside.log, () => true);
    const batch = new PublicationBatch();
    let count = 0;
    while (batch.add(publicationOf('', String(count)))) count++;
    const slow = inside.pubsub.publish;
    inside.pubsub.publish = (kind, publication) => {
      for (const endMs = performance.now() + 0.1; performance.now() < endMs; );
      return slow(kind, publication);
    };
    const deliver = publications.receive(q.node, batch.take());
    let parts = 1;
    for (; !deliver(); parts++) assert.ok(heard.length < count);
    assert.ok(parts > 1);
    assert.deepEqual(
      heard,
      Array.from({ length: count }, (_, i) => i),
    );
  });
});

test('the publications of one turn are sent in one batch, to all live nodes with clients', async () => {
  const told = new HostedNode(p);
  const { member, agent, node } = told;
  member.forward(publicationOf('c', 'before there is a cluster'));
  const witness = { ...clusterNode('n-w', 7004), holdsData: false };
  const topology = twoShards();
  told.learn({ ...topology, nodes: [...topology.nodes, witness] });
  for (const message of ['1', '2']) member.forward(publicationOf('c', message));
  assert.equal(agent.published.length, 0);
  await nextTurn();
  member.forward(publicationOf('c', '3'));
  await nextTurn();
  assert.deepEqual(
    agent.published.map(([to, batch]) => [to, messagesOf(batch)]),
    [
      [
        [q.node, r.node],
        ['1', '2'],
      ],
      [[q.node, r.node], ['3']],
    ],
  );
  assert.equal(node.stats.publicationsSent, 6);
  agent.onDeadNodes(new Set([q.node]));
  member.forward(publicationOf('c', '4'));
  await nextTurn();
  assert.deepEqual(agent.published.at(-1)?.[0], [r.node]);
  agent.onDeadNodes(new Set([q.node, r.node]));
  member.forward(publicationOf('c', '5'));
  await nextTurn();
  assert.equal(agent.published.length, 3);
  assert.equal(node.stats.publicationsDropped, 0);
  await member.close();
});

test('publications that do not fit are dropped and counted; the others arrive in order', async () => {
  const told = new HostedNode(p);
  const { member, agent, node } = told;
  told.learn(twoShards());
  const half = 'x'.repeat(40_000);
  for (const message of ['1', half, half, '2']) member.forward(publicationOf('c', message));
  const messageLength = MAX_PUBLICATION_BYTES;
  const block = Block.ofLength(messageLength + 1);
  member.forward({ block, channelAt: 0, channelLength: 1, messageAt: 1, messageLength });
  assert.equal(node.stats.publicationsDropped, 2);
  await nextTurn();
  assert.deepEqual(
    agent.published.map(([, batch]) => messagesOf(batch)),
    [
      ['1', half],
      [half, '2'],
    ],
  );
  agent.onPublicationsDropped(5);
  assert.equal(node.stats.publicationsDropped, 7);
  await member.close();
});

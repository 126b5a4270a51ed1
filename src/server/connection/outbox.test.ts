/** When output is sent. The clients have no sockets, so all that they send arrives in one turn of the event loop. */
import assert from 'node:assert/strict';
import { setImmediate as endOfTurn } from 'node:timers/promises';
import { test } from 'vitest';
import { p, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import { HostedNode } from '../cluster/shard-host.testkit.js';
import { DirectClient, encodeAll } from '../dispatch/direct-client.testkit.js';
import { withNode } from '../test-client.testkit.js';

const PING = encodeAll(['PING']);

test('replies and pushes are sent at the end of the turn, with one write for each client', () =>
  withNode({}, async ({ inside }) => {
    const [subscriber, ...publishers] = Array.from({ length: 3 }, () => new DirectClient(inside));
    subscriber.send(encodeAll(['SUBSCRIBE', 'c']));
    for (const [i, publisher] of publishers.entries()) publisher.arrive(encodeAll(['PUBLISH', 'c', `${i}`]));
    for (const client of [subscriber, ...publishers]) assert.deepEqual(client.takeWrites(), []);
    await endOfTurn();
    for (const publisher of publishers) assert.deepEqual(publisher.takeWrites(), [':1\r\n']);
    assert.deepEqual(subscriber.takeWrites(), [encodeAll(['message', 'c', '0'], ['message', 'c', '1'])]);
    assert.equal(subscriber.session.out, inside.outbox.idle);
  }));

test('many subscribers get one write each for the messages of a turn', () =>
  withNode({}, async ({ inside }) => {
    const [a, b, ...subscribers] = Array.from({ length: 200 }, () => new DirectClient(inside));
    for (const subscriber of subscribers) subscriber.send(encodeAll(['SUBSCRIBE', 'c']));
    for (const publisher of [a, b]) publisher.arrive(encodeAll(['PUBLISH', 'c', 'm']));
    await endOfTurn();
    const both = encodeAll(['message', 'c', 'm'], ['message', 'c', 'm']);
    for (const subscriber of subscribers) assert.deepEqual(subscriber.takeWrites(), [both]);
  }));

test('the only client of a node gets its replies at once', () =>
  withNode({}, async ({ inside }) => {
    const client = new DirectClient(inside);
    client.send(PING);
    client.arrive(PING);
    assert.deepEqual(client.takeWrites(), ['+PONG\r\n']);
  }));

test('output of many clients is sent before the end of the turn', () =>
  withNode({}, async ({ inside }) => {
    const clients = Array.from({ length: 200 }, () => new DirectClient(inside));
    for (const client of clients) client.arrive(PING);
    const waiting = clients.filter((client) => client.takeWrites().length === 0);
    assert.ok(waiting.length > 0 && waiting.length < 64, `${waiting.length} clients wait`);
    await endOfTurn();
    for (const client of waiting) assert.deepEqual(client.takeWrites(), ['+PONG\r\n']);
  }));

test('much output is sent before the end of the turn', () =>
  withNode({}, async ({ inside }) => {
    const clients = Array.from({ length: 4 }, () => new DirectClient(inside));
    new DirectClient(inside).send(encodeAll(['SET', 'k', 'v'.repeat(100_000)]));
    for (const client of clients) client.arrive(encodeAll(['GET', 'k']));
    assert.deepEqual(
      clients.map((client) => client.takeWrites().length),
      [1, 1, 1, 0],
    );
  }));

test('output that the kernel takes does not count as memory of its client', () =>
  withNode({ maxClientsBytes: 2 ** 20 }, async ({ inside }) => {
    new DirectClient(inside).send(
      encodeAll(['SET', 'k', 'v'.repeat(200_000)], ['CONFIG', 'SET', 'maxmemory-clients', '128kb']),
    );
    const client = new DirectClient(inside);
    assert.ok(client.send(encodeAll(['GET', 'k']) + PING.slice(0, 5)).length > 200_000);
    assert.equal(inside.limits.clientsBytes, client.session.reader.pendingCapacity);
  }));

test('replies wait for the end of the turn also if their client holds memory, such as half a request', () =>
  withNode({}, async ({ inside }) => {
    const client = new DirectClient(inside);
    client.arrive(PING + PING.slice(0, 5));
    assert.deepEqual(client.takeWrites(), []);
    await endOfTurn();
    assert.deepEqual(client.takeWrites(), ['+PONG\r\n']);
    assert.equal(inside.limits.clientsBytes, client.session.reader.pendingCapacity);
  }));

test('a subscriber that reads is not closed for the messages of one pipeline', () =>
  withNode({}, async ({ inside }) => {
    const [subscriber, publisher] = [new DirectClient(inside), new DirectClient(inside)];
    publisher.send(encodeAll(['CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 400kb 0 0']));
    subscriber.send(encodeAll(['SUBSCRIBE', 'c']));
    publisher.send(encodeAll(['PUBLISH', 'c', 'v'.repeat(1000)]).repeat(600));
    assert.equal(subscriber.session.closed, false);
  }));

test('a client that is killed still gets the replies of this turn', () =>
  withNode({}, async ({ inside }) => {
    const [victim, killer] = [new DirectClient(inside), new DirectClient(inside)];
    victim.arrive(PING);
    killer.send(encodeAll(['CLIENT', 'KILL', 'ID', `${victim.session.id}`]));
    assert.deepEqual(victim.takeWrites(), ['+PONG\r\n']);
  }));

test('SHUTDOWN sends nothing while it runs, so a muted client gets its earlier replies', () =>
  withNode({}, async ({ inside }) => {
    const requests = encodeAll(['INCR', 'n'], ['CLIENT', 'REPLY', 'SKIP'], ['SHUTDOWN', 'NOSAVE']);
    assert.equal(new DirectClient(inside).send(requests), ':1\r\n');
  }));

test('a new epoch does not confirm a write whose reply waits for the end of the turn', async () => {
  const hosted = new HostedNode(p);
  hosted.learn(twoShards({ replicas: [] }));
  hosted.grant({ shard: 1, epoch: 1 });
  const client = new DirectClient(hosted.node);
  client.arrive(encodeAll(['SET', 'bar', '1']));
  assert.deepEqual(client.takeWrites(), []);
  // A lease of the next epoch must not confirm a write of this one.
  hosted.grant({ shard: 1, epoch: 2 });
  hosted.learn(twoShards({ replicas: [], epoch: 2 }, 2));
  assert.match(client.takeWrites().join(''), /^-UNCERTAIN /);
  await hosted.member.close();
});

test('the lease is checked once for the replies of a turn, and again for later ones', () =>
  withMember({}, async ({ inside, member }) => {
    const clients = Array.from({ length: 3 }, () => new DirectClient(inside));
    const writeAll = (): void => {
      for (const client of clients) client.arrive(encodeAll(['SET', 'bar', '1']));
    };
    writeAll();
    const { leaseChecks } = member;
    inside.flush();
    assert.equal(member.leaseChecks, leaseChecks + 1);
    for (const client of clients) assert.deepEqual(client.takeWrites(), ['+OK\r\n']);
    writeAll();
    member.hasLease = false;
    inside.flush();
    for (const client of clients) assert.match(client.takeWrites().join(''), /^-UNCERTAIN /);
  }));

test('a client that goes on after a new epoch does not send the replies of others as confirmed', () =>
  withMember({ outputPauseBytes: 1000 }, async ({ inside, member }) => {
    const [held, gathered] = [new DirectClient(inside), new DirectClient(inside)];
    held.send(encodeAll(['SET', '{bar}1', 'v'.repeat(2000)]));
    member.confirmedUpTo = member.offset;
    held.send(encodeAll(['DEL', 'bar'], ['GET', '{bar}1']));
    gathered.arrive(encodeAll(['SET', 'bar', '1']));
    member.become('primary', 2, twoShards({ epoch: 2 }, 2));
    for (const client of [held, gathered]) assert.match(client.takeWrites().join(''), /^-UNCERTAIN /);
  }));

/**
 * Clients that are slow, greedy or hostile: the resources of each are limited, and other clients are served as usual.
 * Memory is the resident memory of the process. The node has a heap of 256 MB, so a leak of objects ends it.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { afterAll, beforeAll, test } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { encodeRequest } from '../harness/frames.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';

const mib = 1024 * 1024;
const smallHeap = ['--max-old-space-size=256'];
/** The node's limit for data (`--max-memory`). */
const maxMemoryBytes = 256 * mib;
/** The limit for the buffers of all clients together (`--max-clients-memory`). */
const maxClientsBytes = 64 * mib;
/**
 * Limit of the resident memory: the data, the process, and several times the buffers of the clients, since a growing
 * buffer is copied, and the old one remains until the next garbage collection.
 */
const maxResidentBytes = maxMemoryBytes + 4 * maxClientsBytes + 96 * mib;

let node: TestServer;
let guarded: TestServer;

beforeAll(async () => {
  node = await startNuthatch(
    ['--max-clients-memory', String(maxClientsBytes), '--tracking-table-max-bytes', '1mb'],
    smallHeap,
  );
  guarded = await startNuthatch(
    ['--password', 'secret', '--auth-timeout', '3s', '--max-clients', '40'],
    smallHeap,
  );
});

afterAll(async () => {
  await node?.stop();
  await guarded?.stop();
});

/** Checks that a new client is served, and that the process is within its memory limit. */
async function unharmed(server: TestServer, pass = ''): Promise<void> {
  assert.equal(server.ended, undefined, `the node ended: ${server.output}`);
  const next = await RawConnection.open(server.port);
  if (pass) assert.equal(await next.call('AUTH', pass), 'OK');
  assert.equal(await next.call('SET', 'next client', 'unharmed'), 'OK');
  assert.equal(await next.call('GET', 'next client'), 'unharmed');
  next.close();
  const resident = server.residentBytes();
  assert.ok(resident < maxResidentBytes, `the node uses ${Math.round(resident / mib)} MB of memory`);
}

/** Waits until no other client is connected. The node notices a closed connection a moment later. */
async function untilAlone(server: TestServer, pass = ''): Promise<void> {
  for (let asked = 0; asked < 1_000; asked++) {
    const control = await RawConnection.open(server.port);
    if (pass) await control.call('AUTH', pass);
    const clients = String(await control.call('INFO', 'clients').catch((error: Error) => error.message));
    control.close();
    if (clients.includes('connected_clients:1\r\n')) return;
  }
  assert.fail('the connection of another client stays open');
}

test('requests that are split at any byte, or sent byte by byte, get the same replies', async () => {
  const connection = await RawConnection.open(node.port);
  const control = await RawConnection.open(node.port);
  const stream = Buffer.concat([
    encodeRequest(['SET', 'k', 'a\r\nb\x00$5\r\n*1']),
    encodeRequest(['GET', 'k']),
    Buffer.from('ECHO "in line"\r\n\r\n'),
    encodeRequest(['']),
    encodeRequest(['MGET', 'k', '', 'none']),
    Buffer.from('*0\r\n*-1\r\nPING\n'),
    encodeRequest(['INCRBY', 'n', '0']),
    encodeRequest(['PING', 'end']),
  ]);
  const replies = async () => {
    let all = '';
    while (!all.endsWith('$3\r\nend\r\n'))
      all += (await connection.frame())?.toString('latin1') ?? assert.fail('closed');
    return all;
  };
  connection.send(stream);
  const whole = await replies();
  assert.equal(whole.split('\r\n').length, 20, whole);
  for (let at = 1; at < stream.length; at++) {
    connection.send(stream.subarray(0, at));
    // The reply on another connection shows that the node has handled the byte.
    await control.call('PING');
    connection.send(stream.subarray(at));
    assert.equal(await replies(), whole, `the requests were split at byte ${at}`);
  }
  for (const byte of stream) {
    connection.send(Buffer.of(byte));
    await control.call('PING');
  }
  assert.equal(await replies(), whole, 'the requests were sent byte by byte');
  connection.close();
  control.close();
});

test('ten thousand commands in one write are answered in order', async () => {
  const connection = await RawConnection.open(node.port);
  await connection.call('DEL', 'counter');
  connection.send(Buffer.concat(new Array<Buffer>(10_000).fill(encodeRequest(['INCR', 'counter']))));
  for (let i = 1; i <= 10_000; i++) assert.equal((await connection.frame())?.toString(), `:${i}\r\n`);
  connection.close();
});

test('up to 500 bytes of empty lines and empty requests before a command are ignored', async () => {
  const connection = await RawConnection.open(node.port);
  for (const nothing of [
    '\r\n'.repeat(250),
    '*0\r\n'.repeat(125),
    '*-1\r\n'.repeat(100),
    `${' '.repeat(498)}\r\n`,
    '\n'.repeat(500),
  ]) {
    connection.send(nothing);
    assert.equal(await connection.call('ECHO', 'x'), 'x');
    connection.send(`${nothing}PING\r\n${nothing}`);
    assert.equal((await connection.frame())?.toString(), '+PONG\r\n');
  }
  connection.close();
});

test('memory grows with the received bytes, not with declared lengths', async () => {
  const before = node.residentBytes();
  const greedy = await Promise.all(Array.from({ length: 50 }, () => RawConnection.open(node.port)));
  for (const connection of greedy) {
    connection.send('*1048576\r\n$3\r\nSET\r\n$536870912\r\nx');
    for (let i = 0; i < 20; i++) connection.send('y'.repeat(100));
  }
  await unharmed(node);
  const grown = node.residentBytes() - before;
  assert.ok(
    grown < 32 * mib,
    `50 clients which declared 25 GB and sent 100 KB took ${Math.round(grown / mib)} MB`,
  );
  for (const connection of greedy) connection.close();
});

test('a request with a million empty arguments gets one error, and its memory is freed', async () => {
  const body = Buffer.concat([Buffer.from('*1000000\r\n'), Buffer.from('$0\r\n\r\n'.repeat(1_000_000))]);
  const connection = await RawConnection.open(node.port);
  const before = node.residentBytes();
  for (let round = 0; round < 20; round++) {
    connection.send(body);
    assert.match(
      (await connection.frame())?.toString() ?? 'closed',
      /^-ERR unknown command '', with args beginning with: /,
    );
  }
  // Each round has 6 MB of requests and 12 MB of positions. If they were kept, the node would have grown by 360 MB.
  const grown = node.residentBytes() - before;
  assert.ok(grown < 160 * mib, `memory grew by ${Math.round(grown / mib)} MB`);
  connection.close();
  await unharmed(node);
});

test('a request whose million arguments arrive slowly does not delay other clients', async () => {
  const slow = await RawConnection.open(node.port);
  const good = await RawConnection.open(node.port);
  slow.send('*1000000\r\n');
  for (let i = 0; i < 300; i++) {
    slow.send('$1\r\nx\r\n'.repeat(7));
    assert.equal(await good.call('PING'), 'PONG');
  }
  slow.close();
  good.close();
  await unharmed(node);
});

test('if a client requests 20 GB and does not read, its further requests wait', async () => {
  const greedy = await RawConnection.open(node.port);
  assert.equal(await greedy.call('SET', 'large', 'v'.repeat(20 * mib)), 'OK');
  greedy.socket.pause();
  greedy.send(Buffer.concat(new Array<Buffer>(1_000).fill(encodeRequest(['GET', 'large']))));
  for (let i = 0; i < 50; i++) await unharmed(node);
  greedy.close();
  // The remaining requests of a client that has left are not executed.
  const started = node.cpuMs();
  for (let i = 0; i < 50; i++) await unharmed(node);
  assert.ok(
    node.cpuMs() - started < 1_000,
    `the client has left, but ${node.cpuMs() - started} ms were used`,
  );
  const control = await RawConnection.open(node.port);
  await control.call('DEL', 'large');
  control.close();
});

test('a subscriber that never reads is closed at the limit of its class', async () => {
  const silent = await RawConnection.open(node.port);
  assert.deepEqual(await silent.call('SUBSCRIBE', 'news'), ['subscribe', 'news', '1']);
  silent.socket.pause();
  const sender = await RawConnection.open(node.port);
  const message = 'm'.repeat(256 * 1024);
  let receivers = 1;
  for (let sent = 0; sent < 1_000 && receivers > 0; sent++) {
    receivers = Number(await sender.call('PUBLISH', 'news', message));
    assert.ok(node.residentBytes() < maxResidentBytes);
  }
  assert.equal(receivers, 0, 'after 250 MB the subscriber is still connected');
  sender.close();
  silent.close();
  await unharmed(node);
});

test('a monitor that never reads is closed at the limit of its class', async () => {
  const silent = await RawConnection.open(node.port);
  assert.equal(await silent.call('MONITOR'), 'OK');
  silent.socket.pause();
  const sender = await RawConnection.open(node.port);
  assert.equal(await sender.call('CONFIG', 'SET', 'client-output-buffer-limit', 'replica 8mb 0 0'), 'OK');
  const echo = encodeRequest(['ECHO', 'e'.repeat(100_000)]);
  const clients = async () =>
    /connected_clients:(\d+)/.exec(String(await sender.call('INFO', 'clients')))?.[1];
  const before = await clients();
  for (let round = 0; round < 100 && (await clients()) === before; round++) {
    for (let i = 0; i < 50; i++) sender.send(echo);
    for (let i = 0; i < 50; i++) await sender.frame();
  }
  assert.notEqual(await clients(), before, 'after 500 MB the monitor is still connected');
  sender.close();
  silent.close();
  await unharmed(node);
});

test('a transaction that is never executed is limited in size', async () => {
  const greedy = await RawConnection.open(node.port);
  assert.equal(await greedy.call('MULTI'), 'OK');
  const part = Buffer.concat(new Array<Buffer>(1_000).fill(encodeRequest(['SET', 'k', 'x'.repeat(1_000)])));
  for (let sent = 0; sent < 400 && !greedy.closed; sent++) {
    greedy.send(part);
    for (let i = 0; i < 1_000; i++) if ((await greedy.frame()) === undefined) break;
  }
  assert.ok(greedy.closed, 'after 400 MB of queued commands the client is still connected');
  await unharmed(node);
});

test('a request that never ends is limited in size', async () => {
  const greedy = await RawConnection.open(node.port);
  greedy.send('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$536870912\r\n');
  const part = 'x'.repeat(mib);
  for (let sent = 0; sent < 400 && !greedy.closed; sent++) {
    greedy.send(part);
    await unharmed(node);
  }
  assert.ok(greedy.closed, 'after 400 MB of one argument the client is still connected');
});

test('a client that tracks 50,000 keys does not exceed the memory of the tracking table', async () => {
  const tracking = await RawConnection.open(node.port);
  await tracking.call('HELLO', '3');
  assert.equal(await tracking.call('CLIENT', 'TRACKING', 'ON'), 'OK');
  let invalidations = 0;
  for (let batch = 0; batch < 50; batch++) {
    const reads: Buffer[] = [];
    for (let i = 0; i < 1_000; i++)
      reads.push(encodeRequest(['GET', `tracked:${batch}:${i}`.padEnd(100, '.')]));
    tracking.send(Buffer.concat(reads));
    for (let replies = 0; replies < 1_000; ) {
      const frame = await tracking.frame();
      if (frame?.[0] === 0x3e) invalidations++;
      else replies++;
    }
  }
  // Reads for which the table has no room are invalidated at once, so that no client keeps an untracked value.
  assert.ok(invalidations > 25_000, `only ${invalidations} invalidations for 50,000 keys of 100 bytes`);
  tracking.close();
  await unharmed(node);
});

test('patterns that take a naive matcher for ever are answered at once', async () => {
  const connection = await RawConnection.open(node.port);
  await connection.call('SET', 'a'.repeat(2_000), 'v');
  const pattern = `${'a*'.repeat(200)}b`;
  const started = node.cpuMs();
  assert.deepEqual(await connection.call('KEYS', pattern), []);
  assert.deepEqual(await connection.call('SCAN', '0', 'COUNT', '10000', 'MATCH', pattern), ['0', []]);
  assert.deepEqual(await connection.call('KEYS', `${'*a'.repeat(50_000)}b`), []);
  assert.deepEqual(await connection.call('CONFIG', 'GET', pattern), []);
  assert.deepEqual(await connection.call('COMMAND', 'LIST', 'FILTERBY', 'PATTERN', pattern), []);
  await connection.call('PSUBSCRIBE', pattern, `${'?*'.repeat(1_000)}b`, `${'[^b]*'.repeat(500)}b`);
  const sender = await RawConnection.open(node.port);
  assert.equal(await sender.call('PUBLISH', 'a'.repeat(2_000), 'm'), '0');
  const spent = node.cpuMs() - started;
  assert.ok(spent < 2_000, `the patterns took ${spent} ms of CPU time`);
  sender.close();
  connection.close();
  await unharmed(node);
});

test('MONITOR does not show passwords', async () => {
  const monitor = await RawConnection.open(node.port);
  assert.equal(await monitor.call('MONITOR'), 'OK');
  const client = await RawConnection.open(node.port);
  await client.call('AUTH', 'hidden-1');
  await client.call('AUTH', 'default', 'hidden-2');
  await client.call('HELLO', '2', 'AUTH', 'default', 'hidden-3');
  await client.call('MULTI');
  await client.call('AUTH', 'hidden-4');
  await client.call('EXEC');
  await client.call('CONFIG', 'SET', 'requirepass', '');
  await client.call('ECHO', 'the end');
  let seen = '';
  while (!seen.includes('the end')) seen += (await monitor.frame())?.toString() ?? assert.fail('closed');
  assert.doesNotMatch(seen, /hidden/);
  monitor.close();
  client.close();
});

test('connections that open and close leave no descriptors, subscriptions or sessions', async () => {
  const descriptors = () => readdirSync(`/proc/${node.pid}/fd`).length;
  const before = descriptors();
  for (let round = 0; round < 20; round++) {
    await Promise.all(
      Array.from({ length: 100 }, async (_, index) => {
        const socket = connect({ port: node.port, host: '127.0.0.1' });
        socket.on('error', () => {});
        await once(socket, 'connect');
        if (index % 4 === 1) socket.write('*3\r\n$3\r\nSET\r\n');
        if (index % 4 === 2) socket.write('SUBSCRIBE a b c\r\nPSUBSCRIBE *\r\n');
        if (index % 4 === 3) socket.write('WATCH a\r\nMULTI\r\nHELLO 3\r\n');
        if (index % 2 === 0) socket.resetAndDestroy();
        else socket.resume().end();
      }),
    );
  }
  await untilAlone(node);
  const control = await RawConnection.open(node.port);
  assert.deepEqual(await control.call('PUBSUB', 'NUMPAT'), '0');
  assert.deepEqual(await control.call('PUBSUB', 'CHANNELS'), []);
  control.close();
  assert.ok(descriptors() <= before + 2, `${descriptors()} descriptors are open, ${before} were open before`);
  await unharmed(node);
});

test('a client beyond max-clients gets an error, and is closed', async () => {
  const crowd = await Promise.all(Array.from({ length: 40 }, () => RawConnection.open(guarded.port)));
  for (const connection of crowd) assert.equal(await connection.call('AUTH', 'secret'), 'OK');
  const extra = await RawConnection.open(guarded.port);
  assert.equal((await extra.untilClosed()).toString(), '-ERR max number of clients reached\r\n');
  for (const connection of crowd) connection.close();
  await untilAlone(guarded, 'secret');
});

test('before authentication, a silent client is closed', async () => {
  const silent = await RawConnection.open(guarded.port);
  assert.equal((await silent.untilClosed()).toString(), '');
  await unharmed(guarded, 'secret');
});

test('before authentication, a client that does not read its error replies is closed', async () => {
  const deaf = await RawConnection.open(guarded.port);
  deaf.socket.pause();
  const part = Buffer.concat(new Array<Buffer>(10_000).fill(encodeRequest(['GET', 'k'])));
  for (let sent = 0; sent < 200 && !deaf.closed; sent++) {
    deaf.send(part);
    await unharmed(guarded, 'secret');
  }
  deaf.socket.resume();
  await deaf.untilClosed();
});

test('before authentication, a client whose request exceeds 1 MB is closed', async () => {
  const greedy = await RawConnection.open(guarded.port);
  greedy.send('*10\r\n');
  const part = `$16384\r\n${'x'.repeat(16_384)}\r\n`;
  for (let sent = 0; sent < 9; sent++) greedy.send(part);
  greedy.send('$16384\r\n');
  await unharmed(guarded, 'secret');
  greedy.send(`${'x'.repeat(2 * mib)}`);
  await greedy.untilClosed();
});

test('a hundred thousand wrong passwords take little CPU time, and a password of a megabyte is refused', async () => {
  const guest = await RawConnection.open(guarded.port);
  const started = guarded.cpuMs();
  const part = Buffer.concat(new Array<Buffer>(100).fill(encodeRequest(['AUTH', 'wrong'])));
  for (let sent = 0; sent < 1_000; sent++) {
    guest.send(part);
    for (let i = 0; i < 100; i++) assert.match((await guest.frame())?.toString() ?? 'closed', /^-WRONGPASS /);
  }
  const spent = guarded.cpuMs() - started;
  assert.ok(spent < 10_000, `the wrong passwords took ${spent} ms of CPU time`);
  guest.send(encodeRequest(['AUTH', 'p'.repeat(mib)]));
  assert.equal(
    (await guest.untilClosed()).toString(),
    '-ERR Protocol error: unauthenticated bulk length\r\n',
  );
  await unharmed(guarded, 'secret');
});

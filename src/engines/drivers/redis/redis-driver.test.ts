import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually, type FakePeer } from '../../connection/fake-server.testkit.js';
import { code } from '../../connection/staged-connection.testkit.js';
import { returnAnswer } from '../engine.js';
import { beginWriteScript } from './lua/begin-write.js';
import { failScript } from './lua/fail.js';
import { watchScript } from './lua/lease-time-left.js';
import { putScript } from './lua/put.js';
import { readScript } from './lua/read.js';
import { removeScript } from './lua/remove.js';
import { renewScript } from './lua/renew.js';
import { called, hit, invalidate, MISS, tracked, WAIT, withDriver } from './redis-driver.testkit.js';

test('the description contains the kind of server, its version and its address', async () => {
  await withDriver({ tracks: false }, async ({ driver }) => {
    assert.match(driver.description, /^valkey 8\.1\.0 at 127\.0\.0\.1:\d+$/);
  });
});

test('calls are executed in order, and each is sent only once, even on a new connection', async () => {
  await withDriver({ tracks: false }, async ({ server, driver, peer, time, told }) => {
    const data = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
    const both = (): Promise<unknown> => Promise.all([driver.put('k', data, 200), driver.remove('k', 200)]);
    const executed = async (by: FakePeer): Promise<void> => {
      await called(by, putScript, 'k');
      await called(by, removeScript, 'k');
      by.write(':1\r\n:1\r\n');
    };
    for (let i = 0; i < 2; i++) {
      const done = both();
      await executed(peer);
      await done;
    }
    peer.close();
    await eventually(() => told.includes('unreachable 0'), 'it broke');
    await assert.rejects(both(), code('NOT_CONNECTED'));
    time.advance(100);
    const next = await server.peer();
    await next.greet();
    await tracked(next, false);
    await driver.ready();
    const done = both();
    await executed(next);
    await done;
    assert.equal(next.unread, 0);
  });
});

test('a script that the server does not know is retried once with EVAL and the same arguments', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const first = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(MISS);
    await first;
    const read = driver.read('k', 'lease', 200, returnAnswer);
    const args = await called(peer, readScript, 'k');
    peer.write('-NOSCRIPT No matching script. Please use EVAL.\r\n');
    assert.deepEqual(await called(peer, readScript, 'k', true), args);
    peer.write(MISS);
    assert.equal((await read).status, 'miss');
    const again = assert.rejects(driver.read('k', 'look', 200, returnAnswer), code('REPLY'));
    await called(peer, readScript, 'k');
    peer.write('-NOSCRIPT no\r\n');
    await called(peer, readScript, 'k', true);
    peer.write('-NOSCRIPT no, and again no\r\n');
    await again;
  });
});

test('both attempts together stay within the deadline', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    const first = driver.markStale('k', 200);
    await peer.request();
    peer.write(':0\r\n');
    await first;
    const late = assert.rejects(driver.markStale('k', 200), code('DEADLINE'));
    await peer.request();
    time.advance(150);
    peer.write('-NOSCRIPT no\r\n');
    await peer.request();
    time.advance(80);
    await late;
  });
});

test('a waiting reader tracks the key with CLIENT CACHING and a read, and is woken by the push', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time, told }) => {
    const read = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(WAIT);
    assert.equal((await read).status, 'wait');
    assert.deepEqual(await peer.request(), ['CLIENT', 'CACHING', 'YES']);
    await called(peer, watchScript, 'k');
    peer.write('+OK\r\n:3000\r\n');
    const other = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(WAIT);
    await other;
    assert.equal(peer.unread, 0, 'it is watched already');
    peer.write(invalidate('other') + invalidate('k') + invalidate('k'));
    await eventually(() => told.includes('woken k'), 'the reader was woken');
    time.advance(10_000);
    assert.deepEqual(told, ['stamp', 'stamp', 'woken k']);
  });
});

test('a tracked read that is retried is preceded by CLIENT CACHING again', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    for (const key of ['first', 'k']) {
      const read = driver.read(key, 'lease', 200, returnAnswer);
      await called(peer, readScript, key);
      peer.write(WAIT);
      await read;
      assert.deepEqual(await peer.request(), ['CLIENT', 'CACHING', 'YES']);
      await called(peer, watchScript, key);
      if (key === 'first') peer.write('+OK\r\n:3000\r\n');
    }
    peer.write('+OK\r\n-NOSCRIPT no\r\n');
    assert.deepEqual(
      await peer.request(),
      ['CLIENT', 'CACHING', 'YES'],
      'that it was announced is forgotten',
    );
    await called(peer, watchScript, 'k', true);
    peer.write('+OK\r\n:3000\r\n');
  });
});

test('with tracking, a change is reported to the listener before waiting readers are woken', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, told }) => {
    const read = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(WAIT + invalidate('k'));
    await read;
    assert.deepEqual(told, ['stamp', 'invalidated k of 0', 'woken k']);
    assert.equal(peer.unread, 0);
    const again = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(`${WAIT}>2\r\n$10\r\ninvalidate\r\n_\r\n`);
    await again;
    assert.deepEqual(told.slice(3), ['stamp', 'invalidated undefined of 0', 'woken k']);
  });
});

test('a connection that breaks wakes all waiting readers', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, told }) => {
    const read = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(WAIT);
    await read;
    peer.close();
    await eventually(() => told.includes('woken k'), 'the reader was woken');
    assert.deepEqual(told, ['stamp', 'untrusted 0', 'unreachable 0', 'woken k']);
  });
});

test('a write by this process wakes its own waiting readers when the reply arrives', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, told }) => {
    const read = driver.read('k', 'lease', 200, returnAnswer);
    await called(peer, readScript, 'k');
    const removed = driver.remove('k', 200);
    await called(peer, removeScript, 'k');
    peer.write(`${WAIT}:0\r\n`);
    assert.equal((await read).status, 'wait');
    assert.equal(await removed, false);
    assert.deepEqual(told, ['stamp', 'woken k']);
  });
});

test('a load lease is released if the reply that grants it arrives too late', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    for (const mode of ['lease', 'early', 'look'] as const) {
      const late = assert.rejects(driver.read('k', mode, 200, returnAnswer), code('DEADLINE'));
      const [asked, token] = await called(peer, readScript, 'k');
      assert.equal(asked, mode);
      time.advance(220);
      await late;
      if (mode === 'look') continue;
      assert.deepEqual(await called(peer, failScript, 'k'), [token, '', '0']);
      peer.write(`${MISS}:1\r\n`);
    }
    const late = assert.rejects(driver.beginWrite('k', 200), code('DEADLINE'));
    const [, , , , token] = await peer.request();
    time.advance(220);
    await late;
    assert.deepEqual(await called(peer, failScript, 'k'), [token, '', '0']);
  });
});

test('a write that timed out is reported as a change at its deadline, and again when the server reports that it ran', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, time, told }) => {
    const read = driver.read('k', 'look', 5_000, returnAnswer);
    const data = { data: '1', ttlMs: 1_000, freshMs: 500, loadMs: 3, isAbsent: false };
    await called(peer, readScript, 'k');
    const late = assert.rejects(driver.put('k', data, 200), code('DEADLINE'));
    assert.deepEqual(await called(peer, putScript, 'k'), ['1', '1000', '500', '3', '0', '']);
    time.advance(220);
    await late;
    assert.deepEqual(told, ['invalidated k of 0']);
    peer.write(hit('0'));
    assert.equal((await read).value, 0, 'the old value, from before the write');
    peer.write(`:1\r\n${invalidate('k')}`);
    await eventually(() => told.length === 3, 'the listener was notified again');
    assert.deepEqual(told, ['invalidated k of 0', 'stamp', 'invalidated k of 0']);
  });
});

test('without a near cache, a write that timed out is not reported', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time, told }) => {
    const late = assert.rejects(driver.remove('k', 200), code('DEADLINE'));
    await called(peer, removeScript, 'k');
    time.advance(220);
    await late;
    assert.equal(peer.unread, 0);
    assert.deepEqual(told, []);
  });
});

test('TTLs are rounded up to whole milliseconds, and 0 means no expiry', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const base = { data: 'x', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
    const cases = [
      [{}, ['1000', '1000', '0', '0']],
      [{ ttlMs: 0.2, freshMs: 0.1 }, ['1', '1', '0', '0']],
      [{ ttlMs: 99.2, freshMs: 50.5, loadMs: 1.5 }, ['100', '51', '2', '0']],
      [{ ttlMs: Number.POSITIVE_INFINITY, freshMs: 700 }, ['0', '700', '0', '0']],
      [{ ttlMs: Number.POSITIVE_INFINITY, freshMs: Number.POSITIVE_INFINITY }, ['0', '0', '0', '0']],
      [{ ttlMs: 1e15, freshMs: 1e14, isAbsent: true }, ['0', '0', '0', '1']],
    ] as const;
    for (const [changes, expected] of cases) {
      const put = driver.put('k', { ...base, ...changes }, 200);
      assert.deepEqual((await called(peer, putScript, 'k')).slice(1, -1), expected);
      peer.write(':1\r\n');
      await put;
    }
  });
});

test('a clear that finds no keys on a replica is rejected', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const cleared = assert.rejects(driver.clear('p:', 200), { replyCode: 'READONLY' });
    await called(peer, removeScript, 'p:');
    peer.write('-READONLY a replica\r\n');
    await cleared;
    assert.equal(peer.unread, 0);
  });
});

test('the duration of a load lease is sent in whole milliseconds', async () => {
  await withDriver({ tracks: false, leaseMs: 1_000 / 3 }, async ({ driver, peer }) => {
    const read = driver.read('k', 'lease', 200, returnAnswer);
    assert.equal((await called(peer, readScript, 'k'))[2], '334');
    const renewed = driver.renew('k', 't', 200);
    assert.deepEqual(await called(peer, renewScript, 'k'), ['t', '334']);
    const write = driver.beginWrite('k', 200);
    assert.equal((await called(peer, beginWriteScript, 'k'))[1], '334');
    peer.write(`${MISS}:1\r\n*3\r\n$4\r\nload\r\n_\r\n:0\r\n`);
    await Promise.all([read, renewed, write]);
  });
});

test('an invalid reply from a script is a protocol error', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const wrong = assert.rejects(driver.remove('k', 200), code('PROTOCOL'));
    await called(peer, removeScript, 'k');
    peer.write('+OK\r\n');
    await wrong;
    const scan = assert.rejects(driver.clear('p:', 200), code('PROTOCOL'));
    await called(peer, removeScript, 'p:');
    peer.write(':0\r\n');
    assert.deepEqual(await peer.request(), ['SCAN', '0', 'MATCH', 'p:*', 'COUNT', '1000']);
    peer.write(':0\r\n');
    await scan;
  });
});

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually } from './fake-server.testkit.js';
import { code, withReady } from './staged-connection.testkit.js';

test('breaks the connection on invalid RESP, an unexpected reply or a truncated reply', async () => {
  const ends: readonly [name: string, bytes: string, calls: number, code: string][] = [
    ['garbage', 'HTTP/1.1 400 Bad Request\r\n', 1, 'PROTOCOL'],
    ['an answer too many', '+OK\r\n+OK\r\n', 1, 'PROTOCOL'],
    ['an answer without a call', '+OK\r\n', 0, 'PROTOCOL'],
    ['the end within an answer', '$5\r\nab', 1, 'CONNECTION_LOST'],
  ];
  for (const [name, bytes, calls, expected] of ends) {
    await withReady({}, async ({ connection, peer, events }) => {
      const settled = Promise.allSettled(
        Array.from({ length: calls + 1 }, (_, i) =>
          i < calls ? connection.call(['INCR', 'k']) : Promise.resolve(),
        ),
      );
      if (calls > 0) await peer.request();
      peer.write(bytes);
      if (expected === 'CONNECTION_LOST') peer.socket.end();
      await eventually(() => connection.state === 'waiting', `${name} was noticed`);
      const broken = events.at(-1);
      assert.ok(broken?.kind === 'broken' && broken.error.code === expected, `${name}: ${String(broken)}`);
      for (const each of await settled) {
        if (each.status === 'fulfilled') continue;
        assert.equal(each.reason.code, 'CONNECTION_LOST', name);
        assert.equal(each.reason.mayHaveRun, true, name);
        assert.equal(each.reason.cause, broken.error, name);
      }
    });
  }
});

test('sets mayHaveRun to false for calls that had not been written when the connection broke', async () => {
  await withReady({ deadlineMs: 60_000, maxSilenceMs: 60_000 }, async ({ connection, peer }) => {
    peer.socket.pause();
    const large = connection.call(['SET', 'k', new Uint8Array(30 * 2 ** 20)]);
    await new Promise((resolve) => setImmediate(resolve));
    const behind = connection.call(['INCR', 'k']);
    const settled = Promise.allSettled([large, behind]);
    await new Promise((resolve) => setImmediate(resolve));
    peer.close();
    const [first, second] = await settled;
    assert.ok(first.status === 'rejected' && second.status === 'rejected');
    assert.deepEqual([first.reason.code, first.reason.mayHaveRun], ['CONNECTION_LOST', true]);
    assert.deepEqual([second.reason.code, second.reason.mayHaveRun], ['CONNECTION_LOST', false]);
  });
});

test('discards unsent data when it gives up on an unresponsive server', async () => {
  await withReady({}, async ({ connection, peer, time }) => {
    peer.socket.pause();
    const lost = assert.rejects(connection.call(['SET', 'k', 'old'], { deadlineMs: 60_000 }));
    const large = new Uint8Array(30 * 2 ** 20);
    const late = assert.rejects(connection.call(['SET', 'l', large]), code('DEADLINE'));
    await new Promise((resolve) => setImmediate(resolve));
    // Deadlines are 1 ms longer for each 20 KB.
    time.advance(220 + 1_573);
    await late;
    time.advance(60_000);
    await lost;
    peer.socket.resume();
    await peer.closed();
    // The server's kernel had received about 64 KiB. The client's kernel held about 4 MB more, which must not arrive.
    assert.ok(peer.socket.bytesRead < 2 ** 20, `${peer.socket.bytesRead} bytes came`);
  });
});

test('delivers all commands in order to a server that reads slowly', async () => {
  await withReady({ deadlineMs: 60_000, maxSilenceMs: 60_000 }, async ({ connection, peer }) => {
    peer.socket.pause();
    const calls: Promise<unknown>[] = [];
    const value = 'v'.repeat(100_000);
    for (let turn = 0; turn < 100; turn++) {
      calls.push(connection.call(['SET', `k${turn}`, value]));
      await new Promise((resolve) => setImmediate(resolve));
    }
    peer.socket.resume();
    for (let turn = 0; turn < 100; turn++) {
      const [, key, got] = await peer.request();
      assert.equal(key, `k${turn}`);
      assert.ok(got === value);
      peer.write(`:${turn}\r\n`);
    }
    assert.deepEqual(
      await Promise.all(calls),
      Array.from({ length: 100 }, (_, turn) => turn),
    );
  });
});

test('reconnects if onPush throws, because the push message was not handled', async () => {
  const onPush = (): void => {
    throw new RangeError('mine');
  };
  await withReady({ onPush }, async ({ peer, events }) => {
    const uncaught = new Promise<unknown>((resolve) => {
      process.setUncaughtExceptionCaptureCallback(resolve);
    });
    peer.write('>1\r\n+x\r\n');
    assert.ok((await uncaught) instanceof RangeError, 'the mistake is not hidden');
    process.setUncaughtExceptionCaptureCallback(null);
    const broken = events.at(-1);
    assert.ok(broken?.kind === 'broken' && broken.error.cause instanceof RangeError);
  });
});

test('ignores the rest of a received chunk once the connection has been closed', async () => {
  await withReady({}, async ({ connection, peer, happened }) => {
    const closing = connection.call(['GET', 'a'], { take: () => connection.close() });
    const behind = assert.rejects(connection.call(['GET', 'b']), code('CLOSED'));
    await peer.request();
    await peer.request();
    peer.write('_\r\n>1\r\n+invalidate\r\n$1\r\nb\r\n>1\r\n+invalidate\r\n');
    await closing;
    await behind;
    await peer.closed();
    assert.deepEqual(happened, []);
  });
});

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually } from '../../connection/fake-server.testkit.js';
import { code } from '../../connection/staged-connection.testkit.js';
import { returnAnswer } from '../engine.js';
import { fillScript } from './lua/fill.js';
import { watchScript } from './lua/lease-time-left.js';
import { readScript } from './lua/read.js';
import { renewScript } from './lua/renew.js';
import {
  called,
  hit,
  invalidate,
  MISS,
  type Stage,
  SWAPS,
  tracked,
  WAIT,
  withDriver,
} from './redis-driver.testkit.js';

const REFUSALS = [
  "-ERR unknown subcommand 'TRACKING'. Try CLIENT HELP.",
  "-NOPERM User app has no permissions to run the 'client|tracking' command",
];
const SWAPPED = '%1\r\n$6\r\nswapdb\r\n%1\r\n$5\r\ncalls\r\n';

/** Replies to the polls for the key, the second of which finds that its load lease has ended. */
async function polls({ peer, time }: Stage): Promise<void> {
  const asks = (): boolean => {
    time.advance(5);
    return peer.unread > 0;
  };
  for (const leftMs of [2_000, 0]) {
    await eventually(asks, 'the driver polls again');
    await called(peer, watchScript, 'k');
    peer.write(`:${leftMs}\r\n`);
  }
}

test('if a server does not report changes, waiting readers poll it', async () => {
  for (const refusal of REFUSALS) {
    const body = async (stage: Stage): Promise<void> => {
      const read = stage.driver.read('k', 'lease', 200, returnAnswer);
      await called(stage.peer, readScript, 'k');
      stage.peer.write(WAIT);
      await read;
      await polls(stage);
      await eventually(() => stage.told.includes('woken k'), 'the reader was woken');
    };
    await withDriver({ tracks: false, trackingReply: refusal }, body);
  }
});

test('if tracking is refused, the node stays untrusted and the listener receives the reason and a remedy', async () => {
  await withDriver(
    { tracks: true, trackingReply: REFUSALS[1] },
    async ({ driver, peer, time, told, trustedSinceMs }) => {
      await eventually(() => told.length === 4, 'the listener was notified');
      const [, untrusted, why] = told;
      assert.equal(untrusted, 'untrusted 0');
      assert.match(
        why,
        /^The server at 127\.0\.0\.1:\d+ does not report changes .*NOPERM.*Allow this user to call CLIENT TRACKING.*remove the near option\.$/,
      );
      time.advance(250);
      assert.deepEqual(await peer.request(), SWAPS);
      peer.write('%0\r\n');
      const read = driver.read('k', 'look', 200, returnAnswer);
      await called(peer, readScript, 'k');
      peer.write(hit('1'));
      assert.equal((await read).value, 1);
      assert.deepEqual(trustedSinceMs, [], 'the server stays untrusted');
      const renewed = Promise.all([driver.renew('k', 't', 200), driver.renew('k', 't', 200)]);
      await called(peer, renewScript, 'k');
      await called(peer, renewScript, 'k');
      peer.write(':1\r\n:1\r\n');
      await renewed;
      assert.deepEqual(told.slice(4), ['stamp'], 'the refusal is reported once');
    },
  );
});

test('CLIENT TRACKING is retried on a busy or slow server, which stays untrusted until it succeeds', async () => {
  await withDriver(
    { tracks: true, trackingReply: '-BUSY Redis is busy running a script.' },
    async ({ peer, time, told, trustedSinceMs }) => {
      await eventually(() => told.includes('untrusted 0'), 'the listener was notified');
      assert.deepEqual(trustedSinceMs, []);
      time.advance(250);
      assert.deepEqual(await peer.request(), SWAPS);
      assert.deepEqual(await peer.request(), ['CLIENT', 'TRACKING', 'ON']);
      const askedMs = time.now();
      time.advance(40);
      peer.write('%0\r\n+OK\r\n');
      await eventually(() => trustedSinceMs.length === 1, 'the server is trusted');
      assert.deepEqual(trustedSinceMs, [askedMs], 'trust starts when CLIENT TRACKING was sent');
    },
  );
});

test('a denied CLIENT TRACKING is retried, and only the reads after its success are trusted', async () => {
  await withDriver({ tracks: true, trackingReply: REFUSALS[1] }, async (stage) => {
    const { driver, peer, time, told, trustedSinceMs } = stage;
    const retried = async (): Promise<void> => {
      for (let beats = 0; beats < 40; beats++) {
        time.advance(250);
        const read = driver.renew('k', 't', 200);
        const replies: string[] = [];
        for (let words = await peer.request(); !words[0].startsWith('EVAL'); words = await peer.request())
          replies.push(words[0] === 'LATENCY' ? '%0' : (trackingReplies.shift() ?? ''));
        told.push('replying');
        peer.write([...replies, ':0', ''].join('\r\n'));
        await read;
        if (replies.some((reply) => reply !== '%0')) return;
      }
      assert.fail('CLIENT TRACKING was not sent again');
    };
    const trackingReplies = [REFUSALS[1], '+OK'];
    await retried();
    assert.deepEqual(trustedSinceMs, []);
    await retried();
    assert.notDeepEqual(trustedSinceMs, []);
    assert.deepEqual(told.slice(told.lastIndexOf('replying') + 1), ['untrusted 0'], 'earlier reads are void');
    assert.equal(told.filter((one) => one.includes('NOPERM')).length, 1, 'the refusal is reported once');
  });
});

/** Performs a read which finds that another process is loading the key. */
async function waits({ driver, peer }: Stage): Promise<void> {
  const read = driver.read('k', 'lease', 200, returnAnswer);
  await called(peer, readScript, 'k');
  peer.write(WAIT);
  await read;
}

/** Expects the driver to opt in to tracking for the key, and replies to CLIENT CACHING with `reply`. */
async function watches({ peer }: Stage, reply: string): Promise<void> {
  assert.deepEqual(await peer.request(), ['CLIENT', 'CACHING', 'YES']);
  await called(peer, watchScript, 'k');
  peer.write(`${reply}\r\n:3000\r\n`);
}

test('CLIENT TRACKING is sent again if the server replies BUSY to CLIENT CACHING', async () => {
  await withDriver({ tracks: false }, async (stage) => {
    await waits(stage);
    await watches(stage, '-BUSY Redis is busy running a script.');
    await eventually(() => stage.told.includes('woken k'), 'the reader is woken to read again');
    await tracked(stage.peer, false);
    await waits(stage);
    await watches(stage, '+OK');
  });
});

test('without permission for CLIENT CACHING, waiting readers poll', async () => {
  await withDriver({ tracks: false }, async (stage) => {
    const { told } = stage;
    await waits(stage);
    await watches(stage, '-NOPERM no');
    await eventually(() => told.includes('woken k'), 'the reader is woken to read again');
    await waits(stage);
    await polls(stage);
    await eventually(() => told.filter((one) => one === 'woken k').length === 2, 'the reader was woken');
  });
});

test('the heartbeat detects SWAPDB, and reports the node as untrusted', async () => {
  await withDriver({ tracks: true }, async ({ peer, time, told, trustedSinceMs }) => {
    trustedSinceMs.length = 0;
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    peer.write('-BUSY Redis is busy running a script.\r\n');
    await eventually(() => trustedSinceMs.length === 1, 'a temporary error was received');
    for (const [calls, untrusted] of [
      [1, 1],
      [1, 1],
      [2, 2],
      [0, 3],
    ]) {
      trustedSinceMs.length = 0;
      time.advance(250);
      assert.deepEqual(await peer.request(), SWAPS);
      peer.write(`${SWAPPED}:${calls}\r\n`);
      await eventually(() => trustedSinceMs.length === 1, 'it was answered');
      assert.equal(told.filter((one) => one === 'untrusted 0').length, untrusted, `${calls} calls`);
    }
  });
});

test('fills of this connection are not reported as changes, but later changes by others are', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, told }) => {
    const data = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
    const read = driver.read('k', 'lease', 200, returnAnswer);
    const [, token] = await called(peer, readScript, 'k');
    peer.write(`*3\r\n$4\r\nload\r\n$${token.length}\r\n${token}\r\n:5000\r\n${invalidate('k')}`);
    assert.equal((await read).token, token);
    const renewed = driver.renew('k', token, 200);
    const filled = driver.fill('k', token, data, 200);
    await called(peer, renewScript, 'k');
    await called(peer, fillScript, 'k');
    peer.write(`:1\r\n${invalidate('k')}:1\r\n${invalidate('k')}`);
    assert.deepEqual([await renewed, await filled], [true, true]);
    assert.deepEqual(told, ['stamp']);
    peer.write(invalidate('k'));
    await eventually(() => told.length === 2, 'somebody has deleted it');
    assert.deepEqual(told, ['stamp', 'invalidated k of 0']);
  });
});

test('a server that fails to report a write by this client is untrusted until the next connection', async () => {
  await withDriver({ tracks: true }, async ({ server, driver, peer, time, told, trustedSinceMs }) => {
    trustedSinceMs.length = 0;
    const renewed = Promise.all([driver.renew('k', 't', 200), driver.renew('k', 't', 200)]);
    await called(peer, renewScript, 'k');
    await called(peer, renewScript, 'k');
    peer.write(':1\r\n:1\r\n');
    await renewed;
    assert.equal(told[0], 'untrusted 0');
    assert.match(told[1], /does not report changes by other clients: a change made over this connection/);
    time.advance(250);
    await peer.request();
    peer.write('%0\r\n');
    const read = driver.read('k', 'look', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(MISS);
    await read;
    assert.deepEqual(trustedSinceMs, []);
    peer.close();
    await eventually(() => told.includes('unreachable 0'), 'it broke');
    await assert.rejects(driver.remove('k', 200), code('NOT_CONNECTED'));
    time.advance(100);
    const next = await server.peer();
    await next.greet();
    await tracked(next, true);
    await eventually(() => trustedSinceMs.length === 1, 'the server is trusted again');
  });
});

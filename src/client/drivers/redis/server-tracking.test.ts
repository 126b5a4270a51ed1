import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../../connection/fake-server.testkit.js';
import { code } from '../../connection/staged-connection.testkit.js';
import { returnAnswer } from '../engine.js';
import { fillScript } from './lua/fill.js';
import { readScript } from './lua/read.js';
import { renewScript } from './lua/renew.js';
import { watchScript } from './lua/watch.js';
import {
  called,
  hit,
  invalidate,
  MISS,
  type Stage,
  SWAPS,
  tracked,
  WAIT,
  withEngine,
} from './redis-driver.testkit.js';

const REFUSALS = [
  "-ERR unknown subcommand 'TRACKING'. Try CLIENT HELP.",
  "-NOPERM User app has no permissions to run the 'client|tracking' command",
];
const SWAPPED = '%1\r\n$6\r\nswapdb\r\n%1\r\n$5\r\ncalls\r\n';

/** The key is looked at again and again, until nobody holds its lease. */
async function polls({ peer, time }: Stage): Promise<void> {
  const asks = (): boolean => {
    time.advance(5);
    return peer.unread > 0;
  };
  for (const leftMs of [2_000, 0]) {
    await eventually(asks, 'it looks again');
    await called(peer, watchScript, 'k');
    peer.write(`:${leftMs}\r\n`);
  }
}

test('if a server does not report changes, waiting readers poll it', async () => {
  for (const refusal of REFUSALS) {
    const body = async (stage: Stage): Promise<void> => {
      const read = stage.engine.read('k', 'lease', 200, returnAnswer);
      await called(stage.peer, readScript, 'k');
      stage.peer.write(WAIT);
      await read;
      await polls(stage);
      await eventually(() => stage.told.includes('woken k'), 'it was woken');
    };
    await withEngine(false, body, 5_000, refusal);
  }
});

test('without tracking nothing is kept near, and the host gets the reason and a remedy', async () => {
  await withEngine(
    true,
    async ({ engine, peer, time, told, soundMs }) => {
      await eventually(() => told.length === 4, 'it was told');
      const [, unsound, why] = told;
      assert.equal(unsound, 'unsound 0');
      assert.match(
        why,
        /^127\.0\.0\.1:\d+ does not report changes .*NOPERM.*let this user call CLIENT TRACKING.*leave out near$/,
      );
      time.advance(250);
      assert.deepEqual(await peer.request(), SWAPS);
      peer.write('%0\r\n');
      const read = engine.read('k', 'look', 200, returnAnswer);
      await called(peer, readScript, 'k');
      peer.write(hit('1'));
      assert.equal((await read).value, 1);
      assert.deepEqual(soundMs, [], 'it stays unsound');
      const renewed = Promise.all([engine.renew('k', 't', 200), engine.renew('k', 't', 200)]);
      await called(peer, renewScript, 'k');
      await called(peer, renewScript, 'k');
      peer.write(':1\r\n:1\r\n');
      await renewed;
      assert.deepEqual(told.slice(4), ['ticket'], 'it is told once');
    },
    5_000,
    REFUSALS[1],
  );
});

test('a server that is busy or late is asked for tracking again, and values read meanwhile are not kept near', async () => {
  await withEngine(
    true,
    async ({ peer, time, told, soundMs }) => {
      await eventually(() => told.includes('unsound 0'), 'it was told');
      assert.deepEqual(soundMs, []);
      time.advance(250);
      assert.deepEqual(await peer.request(), SWAPS);
      assert.deepEqual(await peer.request(), ['CLIENT', 'TRACKING', 'ON']);
      const askedMs = time.now();
      time.advance(40);
      peer.write('%0\r\n+OK\r\n');
      await eventually(() => soundMs.length === 1, 'it tells of changes now');
      assert.deepEqual(soundMs, [askedMs], 'a read behind the question may be older than its answer');
    },
    5_000,
    '-BUSY Redis is busy running a script.',
  );
});

/** A read finds that another process loads the key. */
async function waits({ engine, peer }: Stage): Promise<void> {
  const read = engine.read('k', 'lease', 200, returnAnswer);
  await called(peer, readScript, 'k');
  peer.write(WAIT);
  await read;
}

/** Then the server is to report its next change, which it answers with `reply`. */
async function watches({ peer }: Stage, reply: string): Promise<void> {
  assert.deepEqual(await peer.request(), ['CLIENT', 'CACHING', 'YES']);
  await called(peer, watchScript, 'k');
  peer.write(`${reply}\r\n:3000\r\n`);
}

test('a server that is busy at CLIENT CACHING is asked for tracking again', async () => {
  await withEngine(false, async (stage) => {
    await waits(stage);
    await watches(stage, '-BUSY Redis is busy running a script.');
    await eventually(() => stage.told.includes('woken k'), 'it asks again');
    await tracked(stage.peer, false);
    await waits(stage);
    await watches(stage, '+OK');
  });
});

test('without permission for CLIENT CACHING, waiting readers poll', async () => {
  await withEngine(false, async (stage) => {
    const { told } = stage;
    await waits(stage);
    await watches(stage, '-NOPERM no');
    await eventually(() => told.includes('woken k'), 'it asks again');
    await waits(stage);
    await polls(stage);
    await eventually(() => told.filter((one) => one === 'woken k').length === 2, 'it was woken');
  });
});

test('the heartbeat detects SWAPDB, and near values are dropped', async () => {
  await withEngine(true, async ({ peer, time, told, soundMs }) => {
    for (const [calls, unsound] of [
      [1, 1],
      [1, 1],
      [2, 2],
      [0, 3],
    ]) {
      soundMs.length = 0;
      time.advance(250);
      assert.deepEqual(await peer.request(), SWAPS);
      peer.write(`${SWAPPED}:${calls}\r\n`);
      await eventually(() => soundMs.length === 1, 'it was answered');
      assert.equal(told.filter((one) => one === 'unsound 0').length, unsound, `${calls} calls`);
    }
  });
});

test('fills of this connection are not reported as changes, but later changes by others are', async () => {
  await withEngine(true, async ({ engine, peer, told }) => {
    const data = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
    const read = engine.read('k', 'lease', 200, returnAnswer);
    const [, token] = await called(peer, readScript, 'k');
    peer.write(`*3\r\n$4\r\nload\r\n$${token.length}\r\n${token}\r\n:5000\r\n${invalidate('k')}`);
    assert.equal((await read).token, token);
    const renewed = engine.renew('k', token, 200);
    const filled = engine.fill('k', token, data, 200);
    await called(peer, renewScript, 'k');
    await called(peer, fillScript, 'k');
    peer.write(`:1\r\n${invalidate('k')}:1\r\n${invalidate('k')}`);
    assert.deepEqual([await renewed, await filled], [true, true]);
    assert.deepEqual(told, ['ticket']);
    peer.write(invalidate('k'));
    await eventually(() => told.length === 2, 'somebody has deleted it');
    assert.deepEqual(told, ['ticket', 'invalidated k of 0']);
  });
});

test('near values are given up until the next connection if the server does not report a change that this client just made', async () => {
  await withEngine(true, async ({ server, engine, peer, time, told, soundMs }) => {
    soundMs.length = 0;
    const renewed = Promise.all([engine.renew('k', 't', 200), engine.renew('k', 't', 200)]);
    await called(peer, renewScript, 'k');
    await called(peer, renewScript, 'k');
    peer.write(':1\r\n:1\r\n');
    await renewed;
    assert.equal(told[0], 'unsound 0');
    assert.match(told[1], /does not report changes by other clients: /);
    time.advance(250);
    await peer.request();
    peer.write('%0\r\n');
    const read = engine.read('k', 'look', 200, returnAnswer);
    await called(peer, readScript, 'k');
    peer.write(MISS);
    await read;
    assert.deepEqual(soundMs, []);
    peer.close();
    await eventually(() => told.includes('unreachable 0'), 'it broke');
    await assert.rejects(engine.remove('k', 200), code('NOT_CONNECTED'));
    time.advance(100);
    const next = await server.peer();
    await next.greet();
    await tracked(next, true);
    await eventually(() => soundMs.length === 1, 'it is relied on again');
  });
});

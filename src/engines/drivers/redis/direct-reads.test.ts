import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { FakePeer } from '../../connection/fake-server.testkit.js';
import type { Answer } from '../answer.js';
import type { Engine } from '../engine.js';
import { returnAnswer } from '../engine.js';
import { watchScript } from './lua/lease-time-left.js';
import { holderOf, readScript } from './lua/read.js';
import { called, hit, invalidate, WAIT, withDriver } from './redis-driver.testkit.js';

/** The time on the server's clock. */
const NOW_MS = 1_764_041_158_000;
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const CLOCK = `*2\r\n${bulk(String(NOW_MS / 1_000))}${bulk('0')}`;

/** Reads a key, and replies to the GET with this string. If `isFirst` is true, it also expects a TIME command. */
async function read(
  driver: Engine,
  peer: FakePeer,
  stored: string,
  isFirst = false,
): Promise<{ readonly answer: Promise<Answer> }> {
  const answer = driver.read('k', 'lease', 5_000, returnAnswer);
  if (isFirst) {
    assert.deepEqual(await peer.request(), ['TIME']);
    peer.write(CLOCK);
  }
  assert.deepEqual(await peer.request(), ['GET', 'k']);
  peer.write(bulk(stored));
  return { answer };
}

test('GET is enough for a value whose header says that it is fresh', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    const later = NOW_MS + 500;
    const reads = [
      await read(driver, peer, `\0nh1 v ${later} 42\n{"a":1}`, true),
      await read(driver, peer, `\0nh1 v ${later} 0\nnull`),
      await read(driver, peer, `\0nh1 a ${later} 7\n`),
      // The value is being refreshed.
      await read(driver, peer, `\0nh1 v ${later} 42 0 l TOKEN ${later}\n"v"`),
    ];
    const answers = await Promise.all(reads.map(({ answer }) => answer));
    const seen = answers.map(({ status, isThere, value, valueBytes, ms, loadMs }) => {
      assert.deepEqual([status, isThere, ms], ['hit', true, 500]);
      return [value, valueBytes, loadMs];
    });
    assert.deepEqual(seen, [
      [{ a: 1 }, 7, 42],
      [null, 4, 0],
      [undefined, 0, 7],
      ['v', 3, 42],
    ]);
  });
});

test('everything else is read by the script', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    const later = NOW_MS + 500;
    let isFirst = true;
    for (const stored of [
      `\0nh1 v ${NOW_MS} 42\n"stale"`,
      '\0nh1 v 0 42\n"fresh until it expires"',
      `\0nh1 - 0 0 0 l TOKEN ${later}\n`,
      `\0nh1 v ${later} 42 0 f 5 ${later}\nerror"v"`,
      '"of another program"',
      // This almost looks like a header.
      '\0nh1 v 1764041158000',
      `\0nh1 v ${later} 42`,
      `\0nh1 v ${later} 42 0 l TOKEN`,
      `\0nh1 v ${later}x42\n"v"`,
      '\0nh1 v ',
      '',
    ]) {
      const { answer } = await read(driver, peer, stored, isFirst);
      isFirst = false;
      await called(peer, readScript, 'k');
      peer.write(hit('"of the script"'));
      assert.equal((await answer).value, 'of the script', JSON.stringify(stored));
    }
  });
});

test('after a renewal has woken a reader, GET is enough to make it wait again', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    const leased = (leftMs: number) => `\0nh1 - 0 0 0 l TOKEN ${NOW_MS + leftMs}\n`;
    const watchAndRenew = async () => {
      assert.deepEqual(await peer.request(), ['CLIENT', 'CACHING', 'YES']);
      await called(peer, watchScript, 'k');
      peer.write(`+OK\r\n:3000\r\n${invalidate('k')}`);
    };
    time.advance(1_000);
    await read(driver, peer, leased(2_000), true);
    await called(peer, readScript, 'k');
    peer.write(WAIT);
    await watchAndRenew();

    const renewed = await read(driver, peer, leased(3_000));
    await watchAndRenew();
    const { status, leaseMs, holder } = await renewed.answer;
    assert.deepEqual([status, leaseMs, holder], ['wait', 3_000, holderOf('TOKEN')]);

    const mayHaveExpired = await read(driver, peer, leased(50));
    await called(peer, readScript, 'k');
    peer.write(hit('"of the script"'));
    assert.equal((await mayHaveExpired.answer).value, 'of the script');
  });
});

test('a value that was just marked as stale is not a hit, even if the clock of the server runs fast', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    await (await read(driver, peer, `\0nh1 v ${NOW_MS + 5_000} 0\n"old"`, true)).answer;
    time.advance(900);
    const { answer } = await read(driver, peer, `\0nh1 v ${NOW_MS + 975} 0\n"old"`);
    await called(peer, readScript, 'k');
    peer.write(hit('"of the script"'));
    assert.equal((await answer).value, 'of the script');
  });
});

test('the script gets a new deadline if the process was blocked during the GET, but not if the server was slow', async () => {
  for (const isBlocked of [true, false])
    await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
      time.advance(1_000);
      const answer = driver.read('k', 'lease', 200, returnAnswer).then(
        ({ value }) => value,
        ({ code }) => code,
      );
      await peer.request();
      await peer.request();
      if (isBlocked) time.holdUp(300);
      else time.advance(150);
      peer.write(`${CLOCK}_\r\n`);
      await called(peer, readScript, 'k');
      for (let step = 0; step < 10; step++) {
        time.advance(10);
        await new Promise(setImmediate);
      }
      peer.write(hit('"in time"'));
      assert.equal(await answer, isBlocked ? 'in time' : 'DEADLINE');
    });
});

test('without permission for GET, everything is read by the script for a while', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    const first = driver.read('k', 'lease', 5_000, returnAnswer);
    await peer.request();
    peer.write(CLOCK);
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    peer.write("-NOPERM this user has no permissions to run the 'get' command\r\n");
    for (const handler of [first, undefined]) {
      const value = handler ?? driver.read('k', 'lease', 5_000, returnAnswer);
      const [command] = await peer.request();
      assert.match(command, /^EVAL/);
      peer.write(hit('1'));
      assert.equal((await value).value, 1);
    }
    time.advance(10_000);
    const { answer } = await read(driver, peer, `\0nh1 v ${NOW_MS + 500} 0\n2`, true);
    assert.equal((await answer).value, 2, 'GET is tried again later');
  });
});

test('a read that requests no load lease needs only GET to find that there is no value', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    const answer = driver.read('k', 'look', 5_000, returnAnswer);
    await peer.request();
    await peer.request();
    peer.write(`${CLOCK}_\r\n`);
    const { status, isThere, value } = await answer;
    assert.deepEqual([status, isThere, value, peer.unread], ['miss', false, undefined, 0]);
  });
});

test('an expired entry is not a hit, even if a load lease keeps its key alive', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    const later = NOW_MS + 5_000;
    const stored = `\0nh1 v ${later} 42 ${NOW_MS - 1} l TOKEN ${later}\n"old"`;
    const { answer } = await read(driver, peer, stored, true);
    answer.catch(() => {});
    assert.match((await peer.request())[0] as string, /^EVAL/, 'the script decides');
  });
});

test('after the process was suspended, no value counts as fresh until the server clock has been read again', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    let wallMs = NOW_MS;
    Object.assign(time, { wallMs: () => wallMs + time.now() });
    const stored = `\0nh1 v ${NOW_MS + 500} 42\n"v"`;
    assert.equal((await (await read(driver, peer, stored, true)).answer).status, 'hit');
    assert.equal((await (await read(driver, peer, stored)).answer).status, 'hit');
    // The monotonic clock stopped while the process was suspended.
    wallMs += 3_000;
    void driver.read('k', 'lease', 5_000, returnAnswer).catch(() => {});
    assert.deepEqual(await peer.request(), ['TIME']);
  });
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FakePeer } from '../../connection/fake-server.testkit.js';
import type { Engine } from '../engine.js';
import { type Answer, returnAnswer } from '../engine.js';
import { readScript } from './lua/read.js';
import { called, hit, withEngine } from './redis-driver.testkit.js';

/** The server's clock, in ms. */
const NOW_MS = 1_764_041_158_000;
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const CLOCK = `*2\r\n${bulk(String(NOW_MS / 1_000))}${bulk('0')}`;

/** Reads a key for which the server has this text, until GET is answered. `isFirst`: the server is asked for its time too. */
async function read(
  engine: Engine,
  peer: FakePeer,
  stored: string,
  isFirst = false,
): Promise<{ readonly answer: Promise<Answer> }> {
  const answer = engine.read('k', 'lease', 5_000, returnAnswer);
  if (isFirst) {
    assert.deepEqual(await peer.request(), ['TIME']);
    peer.write(CLOCK);
  }
  assert.deepEqual(await peer.request(), ['GET', 'k']);
  peer.write(bulk(stored));
  return { answer };
}

test('GET is enough for a value whose header says that it is fresh', async () => {
  await withEngine(false, async ({ engine, peer, time }) => {
    time.advance(1_000);
    const later = NOW_MS + 500;
    const reads = [
      await read(engine, peer, `\0nh1 v ${later} 42\n{"a":1}`, true),
      await read(engine, peer, `\0nh1 v ${later} 0\nnull`),
      await read(engine, peer, `\0nh1 a ${later} 7\n`),
      // It is being refreshed.
      await read(engine, peer, `\0nh1 v ${later} 42 0 l TOKEN ${later}\n"v"`),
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
  await withEngine(false, async ({ engine, peer, time }) => {
    time.advance(1_000);
    const later = NOW_MS + 500;
    let isFirst = true;
    for (const stored of [
      `\0nh1 v ${NOW_MS} 42\n"stale"`,
      '\0nh1 v 0 42\n"fresh until it expires"',
      `\0nh1 - 0 0 0 l TOKEN ${later}\n`,
      `\0nh1 v ${later} 42 0 f 5 ${later}\nerror"v"`,
      '"of another program"',
      // Nearly a header.
      '\0nh1 v 1764041158000',
      `\0nh1 v ${later} 42`,
      `\0nh1 v ${later} 42 0 l TOKEN`,
      `\0nh1 v ${later}x42\n"v"`,
      '\0nh1 v ',
      '',
    ]) {
      const { answer } = await read(engine, peer, stored, isFirst);
      isFirst = false;
      await called(peer, readScript, 'k');
      peer.write(hit('"of the script"'));
      assert.equal((await answer).value, 'of the script', JSON.stringify(stored));
    }
  });
});

test('without permission for GET, everything is read by the script', async () => {
  await withEngine(false, async ({ engine, peer, time }) => {
    time.advance(1_000);
    const first = engine.read('k', 'lease', 5_000, returnAnswer);
    await peer.request();
    peer.write(CLOCK);
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    peer.write("-NOPERM this user has no permissions to run the 'get' command\r\n");
    for (const reading of [first, undefined]) {
      const value = reading ?? engine.read('k', 'lease', 5_000, returnAnswer);
      const [command] = await peer.request();
      assert.match(command, /^EVAL/);
      peer.write(hit('1'));
      assert.equal((await value).value, 1);
    }
  });
});

test('a read without a lease needs only GET to find that there is no value', async () => {
  await withEngine(false, async ({ engine, peer, time }) => {
    time.advance(1_000);
    const answer = engine.read('k', 'look', 5_000, returnAnswer);
    await peer.request();
    await peer.request();
    peer.write(`${CLOCK}_\r\n`);
    const { status, isThere, value } = await answer;
    assert.deepEqual([status, isThere, value, peer.unread], ['miss', false, undefined, 0]);
  });
});

test('an expired entry is not a hit, although a lease keeps its key', async () => {
  await withEngine(false, async ({ engine, peer, time }) => {
    time.advance(1_000);
    const later = NOW_MS + 5_000;
    const stored = `\0nh1 v ${later} 42 ${NOW_MS - 1} l TOKEN ${later}\n"old"`;
    const { answer } = await read(engine, peer, stored, true);
    answer.catch(() => {});
    assert.match((await peer.request())[0] as string, /^EVAL/, 'the script decides');
  });
});

test('after the process was suspended, values count as fresh only when the server has told its time', async () => {
  await withEngine(false, async ({ engine, peer, time }) => {
    time.advance(1_000);
    let wallMs = NOW_MS;
    Object.assign(time, { wallMs: () => wallMs + time.now() });
    const stored = `\0nh1 v ${NOW_MS + 500} 42\n"v"`;
    assert.equal((await (await read(engine, peer, stored, true)).answer).status, 'hit');
    assert.equal((await (await read(engine, peer, stored)).answer).status, 'hit');
    // The monotonic clock has stood still meanwhile.
    wallMs += 3_000;
    void engine.read('k', 'lease', 5_000, returnAnswer).catch(() => {});
    assert.deepEqual(await peer.request(), ['TIME']);
  });
});

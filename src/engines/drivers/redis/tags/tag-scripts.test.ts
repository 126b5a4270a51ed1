import assert from 'node:assert/strict';
import { beforeEach, test } from 'vitest';
import { ScriptsWithClock, START_MS, withoutHolder } from '../lua/scripts-with-clock.testkit.js';
import { onEachServer } from '../redis-server.testkit.js';
import { TAGS_HEAD, writeTagHeader } from './tag-format.js';
import { readTagScript } from './tag-scripts.js';

const HOUR_MS = 3_600_000;
const one = writeTagHeader([{ tag: 't', generation: 'g.1', expiries: 0 }]);
const expired = writeTagHeader([{ tag: 't', generation: 'g.1', expiries: 1 }]);
/** A tag header that is longer than the first read of the scripts. */
const many = writeTagHeader(
  Array.from({ length: 32 }, (_, i) => ({ tag: `${i}`.padEnd(256, 'x'), generation: 'g.1', expiries: 0 })),
);

onEachServer('tags', (connect) => {
  let at: ScriptsWithClock;
  beforeEach(async () => {
    at = new ScriptsWithClock(await connect());
    await at.call('FLUSHALL');
  });

  test('the key of a tag is created for its first value, and lives twice as long as needed', async () => {
    const lifeMs = async (): Promise<number> => Number(await at.call('PEXPIRETIME', 't')) - at.nowMs;
    const text = `${TAGS_HEAD}g.1 0 0\n`;
    const open = (generation: string, neededMs: number) => at.run('openTag', 't', generation, neededMs);
    // The server sets TTLs by its real clock, so the test has to set the expiry times itself.
    assert.deepEqual(await open('g.1', HOUR_MS), [text, START_MS]);
    await at.call('PEXPIREAT', 't', START_MS + HOUR_MS);
    await open('g.2', HOUR_MS);
    assert.equal(await lifeMs(), HOUR_MS, 'it lives long enough');
    await at.call('PEXPIREAT', 't', START_MS + HOUR_MS - 1);
    await open('g.3', HOUR_MS);
    assert.ok(Number(await at.call('PTTL', 't')) > HOUR_MS, 'the TTL was extended');
    await at.call('PEXPIREAT', 't', START_MS + HOUR_MS);
    await open('g.3', 0);
    assert.equal(await at.call('PEXPIRETIME', 't'), -1);
    assert.deepEqual(await open('g.4', HOUR_MS), [text, START_MS], 'its first generation');
    await at.call('SET', 't', 'of another program');
    assert.deepEqual(await open('g.5', HOUR_MS), [`${TAGS_HEAD}g.5 0 0\n`, START_MS]);
  });

  test('replacing the lost key of a tag counts as a change', async () => {
    const text = `${TAGS_HEAD}g.1 ${START_MS} 0\n`;
    assert.deepEqual(await at.run('openTag', 't', 'g.1', 0, 'known'), [text, START_MS]);
    await at.pass(1);
    assert.deepEqual(await at.run('openTag', 't', 'g.2', 0, 'known'), [text, START_MS + 1]);
  });

  test('deleting a tag starts a new generation, and expiring it records the last eight times', async () => {
    await at.run('openTag', 't', 'g.1', 0);
    for (let i = 1; i <= 9; i++) {
      await at.pass(1);
      await at.run('changeTag', 't', 'unused', HOUR_MS, 'expire');
    }
    const times = [2, 3, 4, 5, 6, 7, 8, 9].map((ms) => START_MS + ms).join(' ');
    assert.equal(await at.call('GET', 't'), `${TAGS_HEAD}g.1 ${START_MS + 9} 9 ${times}\n`);
    const deleted = `${TAGS_HEAD}g.2~0 ${START_MS + 9} 0\n`;
    assert.deepEqual(await at.run('changeTag', 't', 'g.2', HOUR_MS, 'delete'), [deleted, 0]);
    assert.equal(await at.call('GET', 't'), deleted);
    await at.call('DEL', 't');
    const unknown = `${TAGS_HEAD}g.3~0 ${START_MS + 9} 0\n`;
    assert.deepEqual(
      await at.run('changeTag', 't', 'g.3', HOUR_MS, 'expire'),
      [unknown, 0],
      'loads in flight are voided',
    );
  });

  test('a tag whose key is a collection counts as missing, and a change replaces the collection', async () => {
    for (const kind of ['delete', 'expire']) {
      await at.call('HSET', kind, 'field', 'value');
      assert.equal(await at.call('EVAL', readTagScript.source, 1, kind), null);
      await at.run('changeTag', kind, 'g.1', HOUR_MS, kind);
      assert.equal(await at.call('EVAL', readTagScript.source, 1, kind), `${TAGS_HEAD}g.1~0 ${START_MS} 0\n`);
    }
  });

  test('a tag is changed even if the server is full and evicts nothing', async () => {
    for (const kind of ['delete', 'expire']) {
      await at.call('DEL', 't');
      await at.run('openTag', 't', 'g.1', 0);
      await at.call('CONFIG', 'SET', 'maxmemory-policy', 'noeviction', 'maxmemory', '1');
      try {
        await at.run('changeTag', 't', 'g.2', HOUR_MS, kind);
        const state = kind === 'delete' ? `g.2~0 ${START_MS} 0` : `g.1 ${START_MS} 1 ${START_MS}`;
        assert.equal(await at.call('GET', 't'), `${TAGS_HEAD}${state}\n`);
      } finally {
        await at.call('CONFIG', 'SET', 'maxmemory', '0');
      }
    }
  });

  test('under LFU, a change raises a low counter of the key, and keeps its content and lifetime', async (t) => {
    const setCounter =
      "redis.call('RESTORE', KEYS[1], 0, redis.call('DUMP', KEYS[1]), 'REPLACE', 'FREQ', ARGV[1])";
    await at.call('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lfu', 'lfu-decay-time', '0');
    t.onTestFinished(async () => {
      await at.call('CONFIG', 'SET', 'maxmemory-policy', 'noeviction');
    });
    for (const [kind, state] of Object.entries({
      delete: `g.2~0 ${START_MS} 0`,
      expire: `g.1 ${START_MS} 1 ${START_MS}`,
    })) {
      for (const before of [0, 100]) {
        await at.call('DEL', 't');
        await at.run('openTag', 't', 'g.1', 0);
        await at.call('EVAL', setCounter, 1, 't', before);
        const text = `${TAGS_HEAD}${state}\n`;
        assert.deepEqual(await at.run('changeTag', 't', 'g.2', HOUR_MS, kind, 'lfu'), [text, 1]);
        assert.ok(Number(await at.call('OBJECT', 'FREQ', 't')) >= Math.max(8, before));
        assert.equal((await at.call('PTTL', 't')) === -1, kind === 'expire');
        assert.equal(await at.call('GET', 't'), text);
      }
    }
  });

  for (const [title, header] of Object.entries({
    'a value with a tag': one,
    'a value with many tags': many,
  })) {
    test(`${title} is returned only to a client that has checked its tags`, async () => {
      await at.run('put', 'k', 'v', 60_000, 10_000, 42, 0, header);
      assert.equal(await at.call('GET', 'k'), `${TAGS_HEAD}${header}\n\0nh1 v ${START_MS + 10_000} 42\nv`);
      await assert.rejects(at.read('k'), { reply: `TAGGED ${header}`, replyCode: 'TAGGED' });
      await assert.rejects(at.run('read', 'k', 'lease', 'a.1', 5_000, expired, -1, expired), {
        replyCode: 'TAGGED',
      });
      const read = (mode: string, token: string, staleMs: number | string, present = header) =>
        at.run('read', 'k', mode, token, 5_000, header, staleMs, present);
      assert.deepEqual(await read('lease', 'a.1', -1), ['hit', 'v', 10_000, 42]);
      assert.deepEqual(await read('early', 'a.1', -1), ['refresh', 'v', 0, 42, 'a.1']);
      assert.deepEqual(await read('early', 'b.1', -1), ['hit', 'v', 10_000, 42]);
      assert.equal(await at.run('fail', 'k', 'a.1', '', 0), 1);
      assert.deepEqual(await read('look', '', 300), ['stale', 'v', 300, 42, 0]);
      assert.deepEqual(await read('look', '', 'gone'), ['miss']);
      assert.deepEqual(
        await read('lease', 'a.2', -1),
        ['hit', 'v', 10_000, 42],
        'reads without a load lease change nothing',
      );
      assert.deepEqual(await read('lease', 'a.2', 300, expired), ['refresh', 'v', 300, 42, 'a.2']);
      const rest = at.run('read', 'k', 'lease', 'b.2', 5_000, expired, -1, expired);
      assert.deepEqual(
        withoutHolder(await rest),
        ['stale', 'v', 300, 42, 5_000],
        'from now on it is stale by itself',
      );
      assert.equal(await at.fill('k', 'a.2', 'w', 60_000, 10_000, 1, 0, header), 1);
      assert.deepEqual(await read('lease', 'a.3', 'gone'), ['load', 'a.3', 5_000]);
      assert.equal(await at.call('GET', 'k'), `\0nh1 - 0 0 0 l a.3 ${START_MS + 5_000}\n`);
      assert.equal(await at.fill('k', 'a.3', 'x'), 1);
      assert.equal(await at.call('GET', 'k'), 'x', 'without tags');
    });
  }

  test('versions of this library without tags see neither a tag nor its values as entries', async () => {
    await at.run('openTag', 't', 'g.1', 0);
    assert.deepEqual(await at.read('t', 'look'), ['miss']);
    assert.equal(await at.run('remove', 't'), 0, 'clearing a cache does not count them');
    const header = /^\0nh1 ([-va]) (\d+) (\d+)([^\n]*)\n/;
    assert.deepEqual(header.exec(`${TAGS_HEAD}${one}\n`)?.slice(1, 4), ['-', '0', '0']);
  });
});

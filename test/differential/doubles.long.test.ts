/** Compares how doubles are written with Valkey, because the Redis 7.0 of the other comparisons still writes 17 digits. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ask } from '../harness/node-info.js';
import { missing, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const MANTISSAS = [
  '1',
  '-1',
  '1.5',
  '19.99',
  '-1.2345',
  '1.234567',
  '1.2345678901',
  '4.611686018427387',
  '9.2233720368547',
];
const scores = MANTISSAS.flatMap((digits) => Array.from({ length: 50 }, (_, i) => `${digits}e${i - 20}`));
const digitsOf = (text: string): number => text.replace(/e.*|\D/g, '').replace(/^0+|0+$/g, '').length;

test(
  'scores and the numbers of scripts are written as Valkey writes them',
  skipFor(missing('valkey-server')),
  async () => {
    const servers = [await startNuthatch(), (await startRedis([], 'valkey-server')) as TestServer];
    const repliesOf = async ({ port }: TestServer): Promise<string[]> => {
      const members = [...scores, '0', '4.9e-324', '1.7976931348623157e308', 'inf'];
      await ask(port, 'ZADD', 'z', ...members.flatMap((score) => [score, score]));
      const echo =
        'local texts = {} for i, n in ipairs(ARGV) do texts[i] = redis.call("ECHO", tonumber(n)) end return texts';
      const replies = [
        await ask(port, 'ZMSCORE', 'z', ...members),
        await ask(port, 'EVAL', echo, '0', ...scores),
      ];
      return replies.flat() as string[];
    };
    try {
      const [ours, theirs] = await Promise.all(servers.map(repliesOf));
      // For a few numbers, Valkey's algorithm misses the shortest form, as with 99999999999999990000000 for 1e+23.
      const isShorter = (text: string, i: number): boolean =>
        Number(text) === Number(theirs[i]) && digitsOf(text) < digitsOf(theirs[i]);
      assert.deepEqual(
        ours.map((text, i) => (isShorter(text, i) ? theirs[i] : text)),
        theirs,
      );
      assert.ok(ours.filter(isShorter).length < ours.length / 50);
    } finally {
      await Promise.all(servers.map((server) => server.stop()));
    }
  },
);

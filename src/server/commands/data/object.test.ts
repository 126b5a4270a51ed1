import assert from 'node:assert/strict';
import { test } from 'vitest';
import { bulk, withPlayer } from '../player.testkit.js';
import { testTranscript } from '../transcript.testkit.js';

testTranscript(
  'OBJECT and MEMORY USAGE answer as Redis',
  `
# OBJECT and MEMORY USAGE
> SET n 12345
OK
> OBJECT ENCODING n
"int"
> SET n -9223372036854775808
OK
> OBJECT ENCODING n
"int"
> SET n 9223372036854775808
OK
> OBJECT ENCODING n
"embstr"
> SET n 007
OK
> OBJECT ENCODING n
"embstr"
> SET n 12345678901234567890123456789012345678901234
OK
> OBJECT ENCODING n
"embstr"
> SET n 123456789012345678901234567890123456789012345
OK
> OBJECT ENCODING n
"raw"
> OBJECT ENCODING nothing
(nil)
> OBJECT REFCOUNT n
(integer) 1
> OBJECT REFCOUNT nothing
(nil)
> OBJECT FREQ nothing
(nil)
> OBJECT IDLETIME nothing
(nil)
> OBJECT HELP
 1) OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:
 2) ENCODING <key>
 3)     Return the kind of internal representation used in order to store the value
 4)     associated with a <key>.
 5) FREQ <key>
 6)     Return the access frequency index of the <key>. The returned integer is
 7)     proportional to the logarithm of the recent access frequency of the key.
 8) IDLETIME <key>
 9)     Return the idle time of the <key>, that is the approximated number of
10)     seconds elapsed since the last access to the key.
11) REFCOUNT <key>
12)     Return the number of references of the value associated with the specified
13)     <key>.
14) HELP
15)     Prints this help.
> MEMORY USAGE nothing
(nil)
> MEMORY USAGE nothing SAMPLES 0
(nil)
> MEMORY USAGE nothing SAMPLES -1
(error) ERR syntax error
> MEMORY USAGE nothing SAMPLES x
(error) ERR value is not an integer or out of range
> MEMORY USAGE nothing SAMPLES
(error) ERR syntax error
> MEMORY USAGE nothing FOO 1
(error) ERR syntax error
`,
);

test('MEMORY USAGE returns the memory of the whole entry', async () => {
  await withPlayer(async (player) => {
    const [, small, , large] = await player.play([
      ['SET', 'k'.repeat(16), 'v'.repeat(64)],
      ['MEMORY', 'USAGE', 'k'.repeat(16), 'SAMPLES', '5'],
      ['SET', 'large', 'v'.repeat(1_000_000)],
      ['MEMORY', 'USAGE', 'large'],
    ]);
    assert.ok(typeof small === 'number' && small >= 80 + 28 && small <= 120, `${small}`);
    assert.ok(typeof large === 'number' && large >= 1_000_000 && large <= 1_100_000, `${large}`);
  });
});

test('OBJECT IDLETIME returns the seconds since the last access, and does not count as one', async () => {
  await withPlayer(async (player) => {
    const idle = (key: string) => ['OBJECT', 'IDLETIME', key];
    await player.play([
      ['SET', 'a', '1'],
      ['SET', 'b', '2'],
    ]);
    player.now += 10_000;
    assert.deepEqual(await player.play([idle('a'), ['GET', 'b'], idle('b')]), [10, bulk('2'), 0]);
    player.now += 50_000;
    assert.deepEqual(
      await player.play([idle('a'), idle('a'), idle('b'), ['TTL', 'a'], idle('a')]),
      [60, 60, 50, -1, 60],
    );
    assert.deepEqual(await player.play([['TOUCH', 'a'], idle('a')]), [1, 0]);
  });
});

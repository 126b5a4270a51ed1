/** Random writes of hashes, sets and sorted sets, for the tests of replication and of slot moves. */
import fc from 'fast-check';

type Command = readonly string[];

const word = (...words: string[]): fc.Arbitrary<string> => fc.constantFrom(...words);

/**
 * Most commands use the key that is meant for their type, so that collections grow. The others replace a key with another
 * type, change its TTL, or fail with WRONGTYPE.
 */
export function collectionWrite(hashKey: string, setKey: string, sortedKey: string): fc.Arbitrary<Command> {
  const key = word(hashKey, setKey, sortedKey);
  const [hash, set, sorted] = [hashKey, setKey, sortedKey].map((usual) =>
    fc.oneof({ weight: 8, arbitrary: word(usual) }, key),
  );
  const name = fc.oneof(
    { weight: 8, arbitrary: fc.nat(30).map(String) },
    word('', '\x00\xff', 'n'.repeat(200)),
  );
  const value = word('', '1', '2', 'value', 'v'.repeat(130), 'v'.repeat(5_000));
  const score = word('0', '1', '2', '-1.5', '1e100', 'inf', '-inf');
  const count = word('1', '2', '9');
  const some = (...words: fc.Arbitrary<string>[]): fc.Arbitrary<string[]> =>
    fc.array(fc.tuple(...words), { minLength: 1, maxLength: 12 }).map((tuples) => tuples.flat());
  const command = (...parts: fc.Arbitrary<string | string[]>[]): fc.Arbitrary<Command> =>
    fc.tuple(...parts).map((words) => words.flat());
  const addition = fc.oneof(
    command(word('HSET', 'HMSET'), hash, some(name, value)),
    command(word('SADD'), set, some(name)),
    command(
      word('ZADD'),
      sorted,
      fc.constantFrom<string[]>([], [], ['NX'], ['XX'], ['GT']),
      some(score, name),
    ),
  );
  const change = fc.oneof(
    command(word('HDEL'), hash, some(name)),
    command(word('HSETNX', 'HINCRBY', 'HINCRBYFLOAT'), hash, name, count),
    command(word('SREM'), set, some(name)),
    command(word('SPOP'), set, count),
    command(word('SMOVE'), set, key, name),
    command(word('ZREM'), sorted, some(name)),
    command(word('ZINCRBY'), sorted, score, name),
    command(word('ZPOPMIN', 'ZPOPMAX'), sorted, count),
    command(word('ZREMRANGEBYSCORE', 'ZREMRANGEBYRANK'), sorted, word('0', '1'), count),
  );
  const ofWholeKey = fc.oneof(
    { weight: 4, arbitrary: command(word('PEXPIRE'), key, word('2000', '60000')) },
    { weight: 3, arbitrary: command(word('DEL', 'DEL', 'PERSIST'), key) },
    command(word('SUNIONSTORE', 'SINTERSTORE', 'SDIFFSTORE'), set, set, key),
    command(word('RENAME', 'COPY'), key, key),
    command(word('SET', 'APPEND'), key, value),
  );
  return fc.oneof({ weight: 2, arbitrary: addition }, { weight: 2, arbitrary: change }, ofWholeKey);
}

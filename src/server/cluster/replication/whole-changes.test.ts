/** The changes of a command or transaction reach replicas together. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block } from '../../../base/index.js';
import { encode } from '../../test-client.testkit.js';
import { withMember } from '../cluster-member.testkit.js';
import { type EffectGroup, EffectReader, EffectWriter } from './effects.js';
import { ShardStore } from './shard-store.js';

const MIB = 2 ** 20;
/** Set RUNS for more. */
const numRuns = Number(process.env['RUNS'] ?? 60);
const OK = '+OK\r\n';

/** The keys of each group, of REMOVED and ENTRY effects. */
function keysOf(groups: readonly EffectGroup[]): string[][] {
  const reader = new EffectReader();
  return groups.map(({ block, at, length }) => {
    const keys: string[] = [];
    for (let place = at; place < at + length; ) {
      place = reader.read(block, place, at + length);
      assert.ok(place > 0);
      keys.push(
        Buffer.from(block.bytes.buffer, block.bytes.byteOffset + reader.keyAt, reader.keyLength).toString(
          'latin1',
        ),
      );
    }
    return keys;
  });
}

test('atomic effects are in one group, in order, whatever is written before and after them', () => {
  const effects = fc.array(fc.integer({ min: 1, max: 40_000 }), { minLength: 1, maxLength: 8 });
  const step = fc.record({
    kind: fc.constantFrom('whole', 'whole', 'single', 'close'),
    lengths: effects,
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const groups: EffectGroup[] = [];
      const writer = new EffectWriter((group) => groups.push(group));
      const expected: string[] = [];
      const gone = (length: number, whole: string): void => {
        const key = `${whole}:${expected.length}:`.padEnd(length, '.');
        expected.push(key);
        writer.removed(Block.of(key), 0, key.length);
      };
      for (const [i, { kind, lengths }] of steps.entries()) {
        if (kind === 'close') writer.close();
        else if (kind === 'single') for (const length of lengths) gone(length, `-${i}`);
        else {
          writer.beginAtomic();
          for (const length of lengths) gone(length, `${i}`);
          writer.endAtomic();
        }
      }
      writer.close();
      const keys = keysOf(groups);
      assert.deepEqual(keys.flat(), expected);
      const groupsOf = new Map<string, Set<number>>();
      for (const [number, group] of keys.entries()) {
        for (const key of group) {
          const whole = key.split(':')[0] as string;
          groupsOf.set(whole, (groupsOf.get(whole) ?? new Set()).add(number));
        }
      }
      for (const [whole, numbers] of groupsOf)
        if (!whole.startsWith('-')) assert.equal(numbers.size, 1, `${whole} is in one group`);
    }),
    { numRuns },
  );
});

test('replicas receive a transaction, a script, or a command with many keys, as one write', async () => {
  // This clock stands still, so that a busy machine cannot stop the script.
  const clock = { wallMs: () => 1_700_000_000_000, monotonicMs: () => 10_000 };
  await withMember({ clock }, async (node) => {
    const groups: EffectGroup[] = [];
    const store = new ShardStore(node.inside, MIB);
    store.setRole((group) => groups.push(group));
    const client = await node.connect();
    const value = 'x'.repeat(30_000);
    const keys = Array.from({ length: 6 }, (_, i) => `{bar}${i}`);
    for (let round = 0; round < 5; round++) {
      assert.equal(await client.ask('SET', '{bar}', 'y'.repeat(20_000)), 'OK');
      const lines = [['MULTI'], ...keys.map((key) => ['SET', key, value]), ['EXEC']];
      client.write(lines.map(encode).join(''));
      await client.expect(OK, '+QUEUED\r\n'.repeat(6), '*6\r\n', OK.repeat(6));
      assert.equal(await client.ask('MSET', ...keys.flatMap((key) => [key, value])), 'OK');
      const script = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end";
      assert.equal(await client.ask('EVAL', script, '6', ...keys, value), null);
    }
    store.flush();
    const sets = keysOf(groups).flat();
    assert.equal(sets.length, 5 * 19);
    for (const group of keysOf(groups)) {
      const last = group.filter((key) => key !== '{bar}');
      assert.equal(last.length % keys.length, 0, `a group of ${group.join(' ')}`);
    }
  });
});

test('changes above the size limit are split into several groups', async () => {
  await withMember({ maxMemoryBytes: 256 * MIB }, async (node) => {
    const groups: EffectGroup[] = [];
    const store = new ShardStore(node.inside, MIB);
    store.setRole((group) => groups.push(group));
    const client = await node.connect();
    const value = 'x'.repeat(3 * MIB);
    const keys = Array.from({ length: 7 }, (_, i) => `{bar}${i}`);
    assert.equal(await client.ask('MSET', ...keys.flatMap((key) => [key, value])), 'OK');
    store.flush();
    assert.deepEqual(keysOf(groups), [keys.slice(0, 5), keys.slice(5)]);
  });
});

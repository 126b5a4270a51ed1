// @runs in the background
/** Large values on their way to a replica or to another shard, in pieces, while they change. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random, SLOT_COUNT } from '../../../base/index.js';
import { verifyStore } from '../../../store/store-checks.testkit.js';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import { MoveStore } from '../move/move-store.js';
import { type EffectGroup, EffectReader } from './effects.js';
import { ShardStore } from './shard-store.js';
import { assertSame, nodeOf } from './stores.testkit.js';

const MEMORY_BYTES = 16 * 2 ** 20;
const LARGE_VALUE_BYTES = MEMORY_BYTES / 16;
const MEMBERS = 6_000;
const ALL_SLOTS = [{ first: 0, last: SLOT_COUNT - 1 }];
const KEYS = ['string', 'tagged', 'hash', 'set', 'sorted'];

const nameOf = (i: number): string => String(i).padEnd(200, '-');
const text = (random: Random): string => String(random.uint32()).repeat(LARGE_VALUE_BYTES / 6);

function fill(run: (...words: string[]) => void, random: Random): void {
  const names = Array.from({ length: MEMBERS }, (_, i) => nameOf(i));
  run('SET', 'string', text(random), 'EX', '60');
  run('LEASE.FILL', 'tagged', '*', text(random), 'FRESH', '1000', 'TAGS', '1', 'tag');
  run('HSET', 'hash', ...names.flatMap((name, i) => [name, String(i)]));
  run('SADD', 'set', ...names);
  run('ZADD', 'sorted', ...names.flatMap((name, i) => [String(i % 100), name]));
}

/** Rarely, a command replaces or deletes a key. */
function randomWrite(random: Random): string[] {
  const name = nameOf(random.below(2 * MEMBERS));
  const number = String(random.below(2 * LARGE_VALUE_BYTES));
  const [key, other] = [KEYS[random.below(KEYS.length)], KEYS[random.below(KEYS.length)]];
  const rare = [
    ['DEL', key],
    ['SET', key, 'short'],
    ['COPY', other, key, 'REPLACE'],
    ['SET', key, text(random)],
  ];
  const usual = [
    ...[
      ['SETRANGE', 'string', number, number],
      ['APPEND', 'tagged', number],
      ['EXPIRE', key, '90'],
    ],
    ...[
      ['HSET', 'hash', name, number],
      ['SADD', 'set', name],
      ['ZADD', 'sorted', number, name],
    ],
    ...[
      ['HDEL', 'hash', name],
      ['SREM', 'set', name],
      ['ZREMRANGEBYRANK', 'sorted', '0', '20'],
    ],
  ];
  const choices = random.below(100) === 0 ? rare : usual;
  return choices[random.below(choices.length)];
}

/** Starts a copy, and returns its walk, a function for its slices, and one for the new writes of the source. */
function beginCopy(
  kind: 'sync' | 'move',
  source: ShardStore,
  moves: MoveStore,
  target: ReturnType<typeof nodeOf>,
) {
  const store = new ShardStore(target, 0);
  if (kind === 'sync') {
    const apply = (groups: readonly EffectGroup[]) => groups.forEach((group) => void store.apply(group));
    return { walk: source.walk(), apply, wrote: (group: EffectGroup) => apply([group]) };
  }
  store.setRole(() => {});
  const { apply } = new MoveStore(target, store).beginImport(ALL_SLOTS);
  const walk = moves.beginExport(ALL_SLOTS, { send: () => {} });
  return { walk, apply, wrote: (group: EffectGroup) => apply(walk.select(group)) };
}

for (const kind of ['sync', 'move'] as const)
  test.each([0, 1, 2, 3, 4, 5])(
    `a ${kind} copies large values in small slices while they change (seed %i)`,
    (seed) => {
      const random = new Random(seed + 1);
      const [node, target] = [nodeOf(MEMORY_BYTES), nodeOf(2 * MEMORY_BYTES)];
      const source = new ShardStore(node, 0);
      let wrote = (_group: EffectGroup): unknown => undefined;
      source.setRole((group) => wrote(group));
      const client = new DirectClient(node);
      const run = (...words: string[]): void => {
        client.send(encodeAll(words));
        source.flush();
      };
      fill(run, random);
      const copy = beginCopy(kind, source, new MoveStore(node, source), target);
      wrote = copy.wrote;
      let slices = 0;
      for (let slice = copy.walk.next(); slice !== undefined; slice = copy.walk.next(), slices++) {
        for (const { block, at, length } of slice) {
          assert.equal(new EffectReader().problemOf(block, at, at + length), undefined);
          assert.ok(length < LARGE_VALUE_BYTES / 3, `a slice has ${length} bytes`);
        }
        copy.apply(slice);
        for (let writes = 4 * seed; writes > 0; writes--) run(...randomWrite(random));
      }
      assert.ok(slices > 15, `${slices} slices`);
      // Each shard has its own state of a tag, which this comparison must leave out.
      assertSame(target.store, node.store, 'the copy', (key) => kind === 'sync' || key !== 'tag');
      verifyStore(target.store);
    },
  );

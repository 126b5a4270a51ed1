import assert from 'node:assert/strict';
import { test } from 'vitest';
import { EVERY_TABLE, FLAG_MS, Flag, Flags } from './flags.pure.js';

const TAGS = [
  '12',
  '12:*',
  '12:+',
  '12:-',
  '12:id=#a',
  '12:id=#b',
  '12:uid=#a',
  '1',
  '123',
  '123:id=#a',
  'all',
];

function affectedBy(...entries: string[]): string[] {
  const flag = new Flag('flag', entries, 0);
  return TAGS.filter((tag) => flag.affects([tag]));
}

test('a flag on every table affects all results', () => {
  assert.deepEqual(affectedBy('7', EVERY_TABLE), TAGS);
});

test('a flag on a table affects the results that depend on its rows, but not those of a table with a similar OID', () => {
  assert.deepEqual(affectedBy('12'), ['12', '12:+', '12:-', '12:id=#a', '12:id=#b', '12:uid=#a']);
});

test('a flag on a row spares only the other values of its column', () => {
  assert.deepEqual(affectedBy('12:id=#a'), ['12', '12:+', '12:-', '12:id=#a', '12:uid=#a']);
});

test('one pair of an entry and a tag is enough', () => {
  assert.ok(new Flag('flag', ['7', '12:id=#a'], 0).affects(['all', '12:*', '12:id=#b', '12:id=#a']));
});

test('a flag on every table does not expire until the schema has been checked', () => {
  const flags = new Flags();
  flags.raise('rows', ['12'], 0);
  flags.raise('schema', [EVERY_TABLE], 0);
  flags.expire(FLAG_MS + 1, FLAG_MS);
  assert.deepEqual(
    flags.up.map(({ id }) => id),
    ['schema'],
  );
});

test('the number of flags is bounded, and those beyond it affect all results', () => {
  const flags = new Flags();
  for (let id = 0; id < 2_100; id++) flags.raise(`${id}`, ['12'], 0);
  assert.equal(flags.up.length, 2_001);
  assert.ok(flags.up.some((flag) => flag.affects(['7'])));
});

test('a standing flag is asked to end by frequent or costly reads, but not by one read for each write', () => {
  const asksOf = (gain: number, readsPerWrite: number): number => {
    const flags = new Flags();
    let asks = 0;
    for (let ms = 0; ms < 4 * FLAG_MS; ms += FLAG_MS / 2) {
      flags.raise('writer 1', ['12'], ms, true);
      for (let read = 0; read < readsPerWrite; read++) if (flags.up[0].onLostHit(gain, ms)) asks++;
    }
    return asks;
  };
  assert.deepEqual([asksOf(0.5, 1), asksOf(0.5, 4), asksOf(5, 1)], [0, 4, 4]);
});

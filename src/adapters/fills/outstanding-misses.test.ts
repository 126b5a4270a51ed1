import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { FORGOTTEN_MS, MAX_LOAD_MS, OutstandingMisses, type Trouble } from './outstanding-misses.js';

/** A ticket of the model is valid while its key has not been deleted. The tickets of a real cache are stricter. */
interface ModelTicket {
  readonly deletes: number;
}

const KEYS = ['a', 'b', 'c'];
const key = fc.constantFrom(...Array<string>(7).fill('a'), ...KEYS);
const step = fc.oneof(
  { weight: 5, arbitrary: fc.record({ do: fc.constant('read' as const), key }) },
  { weight: 5, arbitrary: fc.record({ do: fc.constant('report' as const), which: fc.nat() }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('set' as const), which: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('fail' as const), which: fc.nat() }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('delete' as const), key }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('wait' as const),
      ms: fc.constantFrom(4_000, 4_000, 13_000, 27_000),
    }),
  },
);

test('no interleaving stores a value that was loaded before a delete, even if the table overflows', () => {
  let stores = 0;
  const steps = fc.array(step, { maxLength: 200, size: 'max' });
  const ttl = fc.constantFrom(5_000, Number.POSITIVE_INFINITY);
  const property = fc.property(steps, fc.constantFrom(2, 100), ttl, (steps, maxKeys, ttlMs) => {
    const table = new OutstandingMisses<ModelTicket>(() => {}, maxKeys);
    const deletes = Object.fromEntries(KEYS.map((key) => [key, 0]));
    /** The reads that have a ticket from the server, but have not been reported to their callers yet. */
    const reads: { key: string; ticket: ModelTicket }[] = [];
    let loads: { key: string; deletes: number; startMs: number }[] = [];
    let nowMs = 0;
    for (const step of steps) {
      if (step.do === 'read') reads.push({ key: step.key, ticket: { deletes: deletes[step.key] } });
      else if (step.do === 'delete') deletes[step.key]++;
      else if (step.do === 'wait') {
        nowMs += step.ms;
        loads = loads.filter(({ startMs }) => nowMs - startMs < Math.min(MAX_LOAD_MS, ttlMs));
      } else if (step.do === 'report') {
        for (const { key, ticket } of reads.splice(step.which % reads.length, 1)) {
          table.add(key, ticket, nowMs);
          loads.push({ key, deletes: deletes[key], startMs: nowMs });
        }
      } else {
        const [load] = loads.splice(step.which % loads.length, 1);
        if (load === undefined || step.do === 'fail') continue;
        const action = table.claim(load.key, nowMs, () => String(load.deletes));
        assert.ok(action !== 'write', 'a load must never lead to a plain write');
        if (action === 'delete' || action.deletes !== deletes[load.key]) continue;
        assert.equal(load.deletes, deletes[load.key], 'a stale value was stored');
        table.stored(load.key, nowMs + ttlMs);
        stores++;
      }
      assert.ok(table.size <= maxKeys);
    }
  });
  fc.assert(property, { numRuns: 2_000 });
  assert.ok(stores > 1_000, 'the table must not be safe by refusing everything');
});

const incomparable = (): undefined => undefined;
const newTable = (maxKeys?: number) => new OutstandingMisses<{ atMs: number }>(() => {}, maxKeys);
const missAt = (table: OutstandingMisses<{ atMs: number }>, atMs: number, key = 'a') =>
  table.add(key, { atMs }, atMs);

test('the oldest ticket stays in force until there have been as many sets as misses', () => {
  const table = newTable();
  for (const atMs of [0, 10_000]) missAt(table, atMs);
  assert.deepEqual(
    [table.claim('a', 11_000, incomparable), table.claim('a', 12_000, incomparable)],
    [{ atMs: 0 }, { atMs: 0 }],
  );
  assert.equal(table.claim('a', 13_000, incomparable), 'write');
  assert.equal(table.size, 0);
});

test('after a failed load, a key that is missed all the time moves on to newer tickets', () => {
  const table = newTable();
  missAt(table, 0);
  for (let atMs = 1_000; atMs < 200_000; atMs += 1_000) {
    missAt(table, atMs);
    const ageMs = atMs - (table.claim('a', atMs, incomparable) as { atMs: number }).atMs;
    assert.ok(
      ageMs >= Math.min(atMs, MAX_LOAD_MS - 1_000) && ageMs <= MAX_LOAD_MS + 5_000,
      `${ageMs} at ${atMs}`,
    );
  }
});

test('a failed load is forgotten when a value that was stored after it expires', () => {
  const table = newTable();
  for (const atMs of [0, 10]) missAt(table, atMs);
  table.claim('a', 20, incomparable);
  table.stored('a', 1_020);
  missAt(table, 1_020);
  assert.deepEqual(table.claim('a', 1_030, incomparable), { atMs: 1_020 });
});

test('each forgotten miss turns one set into a delete, but not forever', () => {
  const table = newTable();
  for (const key of ['a', 'b']) missAt(table, 0, key);
  assert.deepEqual(
    [table.claim('a', MAX_LOAD_MS, incomparable), table.claim('a', MAX_LOAD_MS, incomparable)],
    ['delete', 'write'],
  );
  missAt(table, FORGOTTEN_MS, 'c');
  assert.equal(table.size, 1);
});

test('forgotten misses make room for new ones', () => {
  const table = newTable(2);
  for (const key of ['a', 'b']) missAt(table, 0, key);
  missAt(table, MAX_LOAD_MS, 'c');
  assert.deepEqual(table.claim('c', MAX_LOAD_MS, incomparable), { atMs: MAX_LOAD_MS });
});

test('a newer ticket is used once more sets agree on a value than there were open misses before it', () => {
  const table = newTable();
  for (const atMs of [0, 1]) missAt(table, atMs);
  table.stored('a', Number.POSITIVE_INFINITY);
  const ticketTimes = [...'xxyyy'].map((value, i) => {
    missAt(table, 10 + i);
    return (table.claim('a', 10 + i, () => value) as { atMs: number }).atMs;
  });
  assert.deepEqual(ticketTimes, [0, 0, 0, 0, 10]);
});

test('a key whose values keep being refused is reported', () => {
  const troubles: Trouble[] = [];
  const table = new OutstandingMisses<{ atMs: number }>((trouble) => troubles.push(trouble));
  missAt(table, 0);
  for (let atMs = 1; atMs < 100; atMs++) {
    missAt(table, atMs);
    table.claim('a', atMs, () => String(atMs));
  }
  assert.deepEqual(troubles, [{ kind: 'uncached', key: 'a' }]);
});

test('an overflow is reported, and stops the writes of the dropped keys until their loads have finished', () => {
  const troubles: Trouble[] = [];
  const table = new OutstandingMisses<{ atMs: number }>((trouble) => troubles.push(trouble), 2);
  for (const key of 'abc') missAt(table, 0, key);
  assert.deepEqual(troubles, [{ kind: 'overflow' }]);
  assert.deepEqual(
    [...'acd'].map((key) => table.claim(key, MAX_LOAD_MS - 1, incomparable)),
    ['delete', { atMs: 0 }, 'write'],
  );
  assert.equal(table.claim('a', MAX_LOAD_MS, incomparable), 'write');
});

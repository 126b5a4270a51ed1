import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { Store } from './index.js';
import { verifyStore } from './store-checks.testkit.js';

/** Set RUNS=5000 for more. */
const RUNS = Number(process.env['RUNS'] ?? 60);
const KEYS = 12;
const VALUE = Block.of('v'.repeat(400));

function newStore(maxBytes: number, pageBytes: number): Store {
  return new Store({ maxBytes, pageBytes, hash: new KeyHash(1, 2), random: new Random(7) });
}

function idleMs(store: Store, key: string): number | undefined {
  const ref = store.find(0, Block.of(key), 0, key.length);
  return ref === 0 ? undefined : store.idleMs(ref);
}

function set(store: Store, key: string, length: number): void {
  store.set(0, Block.of(key), 0, key.length, VALUE, 0, length, 0);
}

/** The idle time must be exact to a quarter of a second, or to 2 %. */
function assertNear(told: number | undefined, trueMs: number, what: string): void {
  const isNear = told !== undefined && Math.abs(told - trueMs) <= Math.max(250, trueMs / 50);
  assert.ok(isNear, `${what} has been idle for ${trueMs} ms, but the store says ${told}`);
}

test('the idle time of every key is known, whatever is read, written, evicted or moved', () => {
  const key = fc.integer({ min: 0, max: KEYS - 1 });
  const operation = fc.oneof(
    fc.record({ kind: fc.constant('read' as const), key }),
    fc.record({ kind: fc.constant('set' as const), key, length: fc.constantFrom(0, 10, 100, 400) }),
    fc.record({ kind: fc.constant('resize' as const), key, length: fc.constantFrom(0, 10, 100, 400) }),
    fc.record({ kind: fc.constant('remove' as const), key }),
    fc.record({
      kind: fc.constant('pass' as const),
      ms: fc.constantFrom(1, 100, 249, 250, 1000, 60_000, 86_400_000),
    }),
    fc.constant({ kind: 'flush' as const }),
  );
  fc.assert(
    fc.property(fc.array(operation, { maxLength: 120 }), (steps) => {
      // About 2 KB of entries: a few large values evict the others.
      const store = newStore(16 * (1024 + 15), 1024);
      const lastUse = new Map<string, number>();
      store.now = 1_000_000;
      for (const step of steps) {
        const name = 'key' in step ? `k${step.key}` : '';
        const ref = 'key' in step ? store.find(0, Block.of(name), 0, name.length) : 0;
        if (step.kind === 'pass') store.now += step.ms;
        else if (step.kind === 'flush') store.flushAll();
        else if (step.kind === 'set') set(store, name, step.length);
        else if (step.kind === 'read') store.read(0, Block.of(name), 0, name.length);
        else if (ref !== 0 && step.kind === 'remove') store.remove(ref);
        else if (ref !== 0 && step.kind === 'resize') store.resizeValue(ref, step.length);
        if ('key' in step) lastUse.set(name, store.now);
        verifyStore(store);
        for (const [one, usedMs] of lastUse) {
          const told = idleMs(store, one);
          if (told !== undefined) assertNear(told, store.now - usedMs, one);
        }
      }
    }),
    { numRuns: RUNS },
  );
});

test('a key that is used all the time does not distort the idle times of others', () => {
  const store = newStore(2 ** 20, 1024);
  store.now = 1000;
  set(store, 'hot', 10);
  set(store, 'cold', 10);
  for (let i = 0; i < 100; i++) {
    store.now += 100;
    store.read(0, Block.of('hot'), 0, 3);
    assertNear(idleMs(store, 'cold'), store.now - 1000, 'cold');
    assertNear(idleMs(store, 'hot'), 0, 'hot');
  }
});

test('over a year, old times become coarser, so that only few are kept', () => {
  const store = newStore(4 * 2 ** 20, 4096);
  const lastUse = new Map<string, number>();
  const random = new Random(3);
  store.now = 1000;
  for (let i = 0; i < 20_000; i++) {
    store.now += 1_500_000;
    const key = `k${random.below(1000) < 900 ? i : random.below(100)}`;
    set(store, key, 1);
    lastUse.set(key, store.now);
  }
  let checked = 0;
  for (const [key, usedMs] of lastUse) {
    const told = idleMs(store, key);
    if (told === undefined) continue;
    assertNear(told, store.now - usedMs, key);
    checked++;
  }
  assert.ok(checked > 10_000, `only ${checked} keys are left`);
  verifyStore(store);
});

test('the clock may be set back', () => {
  const store = newStore(2 ** 20, 1024);
  store.now = 10_000_000;
  set(store, 'a', 1);
  store.now = 5_000_000;
  assert.equal(idleMs(store, 'a'), 0);
  set(store, 'b', 1);
  store.now += 60_000;
  assertNear(idleMs(store, 'b'), 60_000, 'b');
  verifyStore(store);
});

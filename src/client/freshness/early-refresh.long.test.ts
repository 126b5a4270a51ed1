/**
 * Checks that early refresh and jitter do their job: readers of a busy key never wait, and loads do not come in waves.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { drawRefreshAt, refreshesEarly, refreshLeadMs } from './early-refresh.pure.js';
import { jitteredTtl, TTL_JITTER } from './jitter.pure.js';

/** A refresh strategy. For each loaded value, it creates a function that decides whether a read starts a refresh. */
type Refreshing = (expiresAtMs: number, ttlMs: number, loadMs: number) => (nowMs: number) => boolean;

const perRead =
  (random: Random): Refreshing =>
  (expiresAtMs, ttlMs, loadMs) =>
  (nowMs) =>
    refreshesEarly(expiresAtMs - nowMs, refreshLeadMs(loadMs, ttlMs), random);

const drawnOnce =
  (random: Random): Refreshing =>
  (expiresAtMs, ttlMs, loadMs) => {
    const refreshAtMs = drawRefreshAt(expiresAtMs, refreshLeadMs(loadMs, ttlMs), random);
    return (nowMs) => nowMs >= refreshAtMs;
  };

/** XFetch as the paper describes it, without the fixed terms. */
const paperAlone =
  (random: Random): Refreshing =>
  (expiresAtMs, _ttlMs, loadMs) =>
  (nowMs) =>
    expiresAtMs - nowMs <= -Math.log(1 - random.fraction()) * loadMs;

/** No read can start a refresh during this first fraction of the TTL, so the test skips it. */
const QUIET_SHARE = 0.5;

/**
 * Reads a key at one random moment in every interval, over many TTLs. Each load takes 0.7 to 1.4 times `loadMs`.
 * Returns the number of readers that found the value expired, and the number of loads.
 */
function readBusily(
  [ttlMs, loadMs]: readonly [number, number],
  intervalMs: number,
  lifetimes: number,
  random: Random,
  refreshing: Refreshing,
): { waited: number; loads: number } {
  let waited = 0;
  let loads = 0;
  let slotMs = 0;
  while (loads < lifetimes) {
    const lastLoadMs = loadMs * (0.7 + 0.7 * random.fraction());
    const lifetimeMs = jitteredTtl(ttlMs, TTL_JITTER, random);
    const filledAtMs = slotMs;
    const expiresAtMs = filledAtMs + lifetimeMs;
    const refreshes = refreshing(expiresAtMs, lifetimeMs, lastLoadMs);
    slotMs += Math.floor((lifetimeMs * QUIET_SHARE) / intervalMs) * intervalMs;
    let readAtMs = slotMs + intervalMs * random.fraction();
    while (readAtMs < expiresAtMs && !refreshes(readAtMs)) {
      slotMs += intervalMs;
      readAtMs = slotMs + intervalMs * random.fraction();
    }
    loads++;
    const arrivesAtMs = readAtMs + loadMs * (0.7 + 0.7 * random.fraction());
    for (; readAtMs < arrivesAtMs; readAtMs = slotMs + intervalMs * random.fraction()) {
      if (readAtMs >= expiresAtMs) waited++;
      slotMs += intervalMs;
    }
  }
  return { waited, loads };
}

const busyKeys: readonly (readonly [ttlMs: number, loadMs: number])[] = [
  [1_000, 2],
  [1_000, 90],
  [10_000, 1],
  [10_000, 900],
  [60_000, 20],
  [60_000, 5_500],
  [300_000, 50],
];

test('a key that is read 100 times a second is never found expired in 1,000 TTLs', () => {
  for (const key of busyKeys) {
    for (const decide of [perRead, drawnOnce]) {
      const random = new Random(key[0] + key[1]);
      const { waited } = readBusily(key, 10, 1_000, random, decide(random));
      assert.equal(waited, 0, `${decide.name}, lifetime ${key[0]} ms, load ${key[1]} ms`);
    }
  }
});

test('a busy key is never found expired, whatever its TTL, if a load takes less than a tenth of the TTL', () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 800, max: 60_000 }),
      fc.double({ min: 0, max: 0.0999, noNaN: true }),
      fc.integer(),
      fc.boolean(),
      (ttlMs, loadShare, seed, isDrawnOnce) => {
        const random = new Random(seed);
        const decide = isDrawnOnce ? drawnOnce(random) : perRead(random);
        assert.equal(readBusily([ttlMs, ttlMs * loadShare], 10, 20, random, decide).waited, 0);
      },
    ),
  );
});

test('with XFetch alone, readers would have to wait when loads are fast', () => {
  for (const key of busyKeys.filter(([, loadMs]) => loadMs <= 100)) {
    const random = new Random(1);
    const { waited } = readBusily(key, 10, 1_000, random, paperAlone(random));
    assert.ok(waited > 0, `lifetime ${key[0]} ms, load ${key[1]} ms`);
  }
});

/**
 * Loads 10,000 keys at time 0, and returns the highest number of later loads in any period of `windowMs`. Each key is
 * read at random moments, on average `readsPerS` times a second. A load takes 20 ms.
 */
function peakOfWave(ttlMs: number, readsPerS: number, windowMs: number, hasCounterMeasures: boolean): number {
  const random = new Random(4);
  const horizonMs = 2 * ttlMs;
  const loads = new Array<number>(Math.ceil(horizonMs / windowMs)).fill(0);
  const pauseMs = () => (-Math.log(1 - random.fraction()) * 1_000) / readsPerS;
  for (let key = 0; key < 10_000; key++) {
    let filledAtMs = 0;
    while (true) {
      const lifetimeMs = hasCounterMeasures ? jitteredTtl(ttlMs, TTL_JITTER, random) : ttlMs;
      const expiresAtMs = filledAtMs + lifetimeMs;
      // The times of reads are independent of each other, so the test can skip the reads that have no effect.
      let nowMs = filledAtMs + lifetimeMs * (hasCounterMeasures ? QUIET_SHARE : 1) + pauseMs();
      while (
        nowMs < expiresAtMs &&
        !(hasCounterMeasures && refreshesEarly(expiresAtMs - nowMs, refreshLeadMs(20, lifetimeMs), random))
      ) {
        nowMs += pauseMs();
      }
      if (nowMs >= horizonMs) break;
      loads[Math.floor(nowMs / windowMs)]++;
      filledAtMs = nowMs + 20;
    }
  }
  return Math.max(...loads);
}

test('when 10,000 keys are loaded at once, early refresh and jitter cut the later peak of loads to a fifth or less', () => {
  for (const [ttlMs, readsPerS, windowMs] of [
    [300_000, 1, 1_000],
    [60_000, 10, 100],
  ] as const) {
    const before = peakOfWave(ttlMs, readsPerS, windowMs, false);
    const after = peakOfWave(ttlMs, readsPerS, windowMs, true);
    assert.ok(before > 5_000, `Expected a wave, but counted only ${before} loads in ${windowMs} ms.`);
    assert.ok(after <= before / 5, `lifetime ${ttlMs} ms, ${readsPerS} reads/s: ${after} against ${before}`);
  }
});

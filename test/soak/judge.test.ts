import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Outcome } from '#layers/client';
import { CAUSES, Judge, KEPT_MS } from './judge.js';

const KEY = { source: 'process 1', key: 'price:1' };

class Scene {
  readonly causes: string[] = [];
  readonly failures: string[] = [];
  readonly judge = new Judge({
    zeroMs: 0,
    count: (name) => {
      for (const [cause, text] of Object.entries(CAUSES)) if (name.endsWith(text)) this.causes.push(cause);
    },
    fail: (kind, describe) => this.failures.push(`${kind} at ${Number(/^> (\S+)/m.exec(describe())?.[1])} s`),
  });

  change(version: number, startMs: number, endMs: number, graceMs = 0): void {
    const method = graceMs > 0 ? 'expire' : 'delete';
    this.judge.addChange({ row: 'row', method, keys: [KEY.key], version, startMs, endMs, graceMs });
  }

  read(version: number, startMs: number, outcome: Outcome = 'hit'): void {
    this.judge.add({
      ...KEY,
      kind: 'read',
      versions: { row: version },
      outcome,
      startMs,
      endMs: startMs + 500,
    });
  }

  /** Adds loads that begin at these times, and judges them. */
  load(...times: number[]): void {
    for (const startMs of times)
      this.judge.add({ ...KEY, kind: 'load', ttlMs: 10_000, startMs, endMs: startMs + 1 });
    this.judge.judgeUntil(KEPT_MS);
  }
}

test('a read that begins after an acknowledged delete must reflect it, even during a fault', () => {
  const scene = new Scene();
  scene.judge.addDisturbance({ kind: 'fault', mayLoseWrites: true, startMs: 0, endMs: 1_000 });
  scene.change(1, 0, 200);
  scene.read(0, 100);
  scene.read(0, 300);
  scene.read(1, 400);
  scene.read(0, 500, 'stale');
  scene.judge.judgeUntil(KEPT_MS);
  assert.deepEqual(scene.failures, ['stale read after delete at 0.3 s', 'stale read after delete at 0.5 s']);
});

test('after expire, the previous value must be reported as stale, and be within its grace period', () => {
  const scene = new Scene();
  scene.change(1, 0, 100, 1_000);
  scene.read(0, 200, 'stale');
  scene.read(0, 300, 'near');
  scene.read(0, 1_200, 'stale');
  scene.judge.judgeUntil(KEPT_MS);
  assert.deepEqual(scene.failures, ['stale read after expire at 0.3 s', 'stale read after expire at 1.2 s']);
});

test('a change explains one load, and so does an expiry', () => {
  const scene = new Scene();
  scene.change(1, 100, 500);
  scene.load(0, 200, 300, 9_000, 9_100);
  assert.deepEqual(scene.causes, ['first', 'invalidation', 'none', 'expiry', 'none']);
  assert.deepEqual(scene.failures, [
    'extra load in a calm period at 0.3 s',
    'extra load in a calm period at 9.1 s',
  ]);
});

test('changes that have ended before a load do not explain the next one', () => {
  const scene = new Scene();
  scene.change(1, 100, 110);
  scene.change(2, 120, 130);
  scene.load(0, 200, 300);
  assert.deepEqual(scene.causes, ['first', 'invalidation', 'none']);
});

test('a change that overtakes the reload of an expired value explains one more load', () => {
  const scene = new Scene();
  scene.change(1, 8_990, 9_010);
  scene.load(0, 9_000, 9_100, 9_200);
  assert.deepEqual(scene.failures, ['extra load in a calm period at 9.2 s']);
});

for (const kind of ['fault', 'eviction', 'delay'] as const)
  test(`a disturbance of the kind ${kind} explains the loads during it, and one after it`, () => {
    const scene = new Scene();
    scene.judge.addDisturbance({ kind, startMs: 100, endMs: 500 });
    scene.change(1, 100, 300);
    scene.load(0, 110, 220, 400, 1_000, 2_000);
    assert.deepEqual(scene.causes, ['first', 'invalidation', kind, kind, kind, 'none']);
  });

test('an error needs a disturbance, and a lost write needs one that may lose writes', () => {
  const { judge, failures } = new Scene();
  judge.addDisturbance({ kind: 'fault', mayLoseWrites: true, startMs: 0, endMs: 150 });
  judge.addDisturbance({ kind: 'fault', startMs: 150, endMs: 250 });
  for (const startMs of [100, 200, 300])
    for (const kind of ['error', 'loss'] as const)
      judge.add({ ...KEY, kind, text: '', startMs, endMs: startMs });
  judge.judgeUntil(KEPT_MS);
  assert.deepEqual(failures, [
    'lost write at 0.2 s',
    'error in a calm period at 0.3 s',
    'lost write at 0.3 s',
  ]);
});

test('the judge forgets old records, except for the newest version of each row', () => {
  const scene = new Scene();
  for (let version = 1; version <= 10; version++) scene.change(version, version, version);
  scene.judge.addDisturbance({ kind: 'delay', startMs: 0, endMs: 10 });
  scene.load(20);
  scene.judge.judgeUntil(2 * KEPT_MS);
  assert.equal(scene.judge.size, 1);
  scene.read(9, 2 * KEPT_MS);
  scene.judge.judgeUntil(3 * KEPT_MS);
  assert.equal(scene.failures.length, 1);
});

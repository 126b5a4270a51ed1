import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import {
  type InvalidationAttempt,
  RECORD_BYTES,
  RetryQueue,
  type RetryQueueOptions,
} from './retry-queue.pure.js';

/** One requested invalidation. Unlike the queue, the model never merges records and has no size limit. */
interface Asked {
  readonly node: number;
  readonly key: string;
  readonly kind: InvalidationKind;
  readonly atStep: number;
}

/** An attempt and the step at which it was sent. It only covers invalidations that were requested up to that step. */
interface Sent {
  readonly attempt: InvalidationAttempt;
  readonly atStep: number;
}

function fulfils({ attempt, atStep }: Sent, asked: Asked): boolean {
  if (attempt.node !== asked.node || asked.atStep > atStep) return false;
  if (attempt.kind === 'expire' && asked.kind === 'delete') return false;
  return attempt.scope === 'key' ? attempt.name === asked.key : asked.key.startsWith(attempt.name);
}

const NODES = [0, 1];
const keys = [
  '',
  'k',
  ':',
  'a:1',
  'a:2',
  'a:b:1',
  'a:b:2',
  'a:c:1',
  'd:1',
  'd:e:1',
  'f:1',
  `g:${'x'.repeat(RECORD_BYTES)}`,
];

const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      op: fc.constant('add' as const),
      node: fc.constantFrom(...NODES),
      key: fc.constantFrom(...keys),
      kind: fc.constantFrom('delete' as const, 'expire' as const),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({ op: fc.constant('send' as const), limit: fc.integer({ min: 0, max: 4 }) }),
  },
  { weight: 6, arbitrary: fc.record({ op: fc.constant('acknowledge' as const), which: fc.nat() }) },
  {
    weight: 3,
    arbitrary: fc.record({ op: fc.constant('wait' as const), ms: fc.integer({ min: 1, max: 100 }) }),
  },
  fc.record({ op: fc.constant('retryNow' as const), node: fc.constantFrom(...NODES) }),
  fc.record({
    op: fc.constant('clear' as const),
    node: fc.constantFrom(...NODES),
    prefix: fc.constantFrom('', 'a:', 'a:b:'),
  }),
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

/**
 * Runs the steps and checks the queue after each. Finally, it acknowledges every attempt and expects an empty queue.
 */
function run(options: RetryQueueOptions, seed: number, steps: readonly Step[], isExact: boolean): void {
  const pending = new RetryQueue(new Random(seed), options);
  let asked: Asked[] = [];
  const sent: Sent[] = [];
  let nowMs = 0;
  steps.forEach((step, atStep) => {
    switch (step.op) {
      case 'wait':
        nowMs += step.ms;
        break;
      case 'add': {
        const { node, key, kind } = step;
        asked.push({ node, key, kind, atStep });
        pending.add(node, key, kind, nowMs);
        const attempt = pending.attemptFor(node, key, nowMs);
        if (attempt !== undefined) sent.push({ attempt, atStep });
        break;
      }
      case 'send':
        for (const attempt of pending.takeDue(nowMs, step.limit)) sent.push({ attempt, atStep });
        break;
      case 'acknowledge': {
        const answered = sent[step.which % Math.max(1, sent.length)];
        if (answered === undefined) break;
        pending.acknowledge(answered.attempt);
        asked = asked.filter((one) => !fulfils(answered, one));
        break;
      }
      case 'clear': {
        const { node, prefix } = step;
        pending.addClear(node, prefix, nowMs);
        for (const key of keys.filter((key) => key.startsWith(prefix)))
          asked.push({ node, key, kind: 'delete', atStep });
        break;
      }
      case 'retryNow':
        pending.retryNow(step.node, nowMs);
    }
    check(pending, options, asked, isExact);
  });
  for (let round = 0; round < 100 && pending.nextDueMs < Number.POSITIVE_INFINITY; round++) {
    nowMs = pending.nextDueMs;
    for (const attempt of pending.takeDue(nowMs, 10)) assert.ok(pending.acknowledge(attempt));
  }
  check(pending, options, [], true);
  assert.deepEqual([pending.keys, pending.prefixes, pending['bytes']], [0, 0, 0]);
}

function check(
  pending: RetryQueue,
  options: RetryQueueOptions,
  asked: readonly Asked[],
  isExact: boolean,
): void {
  for (const node of NODES) {
    for (const key of keys) {
      const isOutstanding = asked.some((one) => one.node === node && one.key === key);
      if (isOutstanding) assert.ok(pending.isPending(node, key), `'${key}' of node ${node} is outstanding`);
      else if (isExact)
        assert.ok(!pending.isPending(node, key), `'${key}' of node ${node} is not outstanding`);
    }
  }
  assert.ok(pending.keys <= options.maxKeys);
  assert.ok(pending['bytes'] <= options.maxBytes);
  assert.ok(pending.prefixes <= 2 * NODES.length * Math.max(1, options.maxPrefixes));
}

const steps = fc.array(step, { maxLength: 100, size: 'max' });

test('a key stays pending until its invalidation is acknowledged, for any order of replies and any size limit', () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 5 }),
      fc.integer({ min: 0, max: 3 }),
      fc.integer({ min: 0, max: 6 }),
      fc.boolean(),
      fc.integer(),
      steps,
      (maxKeys, maxPrefixes, records, isUnsent, seed, steps) => {
        const maxBytes = records * (RECORD_BYTES + 10);
        const pauses = { firstPauseMs: 20, maxPauseMs: 100 };
        run({ maxKeys, maxBytes, maxPrefixes, isUnsent, againMs: 0, ...pauses }, seed, steps, false);
      },
    ),
    { numRuns: 1_000 },
  );
});

test('if all keys fit, a key is pending only while its invalidation is unacknowledged', () => {
  const pauses = { firstPauseMs: 20, maxPauseMs: 100 };
  const options = { maxKeys: 100, maxBytes: 1e6, maxPrefixes: 1, againMs: 0, ...pauses };
  fc.assert(
    fc.property(fc.boolean(), fc.integer(), steps, (isUnsent, seed, steps) => {
      const ofKeys = steps.filter(({ op }) => op !== 'clear');
      run({ ...options, isUnsent }, seed, ofKeys, true);
    }),
    { numRuns: 500 },
  );
});

/** The replication lag of the region's database. While the region is cut off, its replica receives no writes. */
const LAG_MS = 50;

/** A region with a cache and a database replica. Each value is the time of the write that produced it. */
class LateRegion {
  readonly #pending: RetryQueue;
  readonly #writes: { readonly key: string; readonly atMs: number }[] = [];
  readonly #cached = new Map<string, number>();
  #nowMs = 0;
  #isCut = false;
  #healedMs = 0;
  /** The replica has received all writes up to this time. */
  #knownMs = 0;

  constructor(pending: RetryQueue) {
    this.#pending = pending;
  }

  write(key: string): void {
    this.#writes.push({ key, atMs: this.#nowMs });
    this.#pending.add(0, key, 'delete', this.#nowMs);
  }

  read(key: string): void {
    if (!this.#cached.has(key)) this.#cached.set(key, this.#newest(key, this.#knownMs));
  }

  cut(): void {
    this.#isCut = true;
  }

  heal(): void {
    if (!this.#isCut) return;
    this.#isCut = false;
    this.#healedMs = this.#nowMs;
    this.#pending.retryNow(0, this.#nowMs);
  }

  pass(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs++) {
      const nowMs = this.#nowMs;
      if (!this.#isCut && nowMs >= this.#healedMs + LAG_MS) this.#knownMs = nowMs - LAG_MS;
      for (const attempt of this.#pending.takeDue(nowMs, 9)) if (!this.#isCut) this.#execute(attempt);
      for (const [key, atMs] of this.#cached)
        if (!this.#pending.isPending(0, key))
          assert.equal(atMs, this.#newest(key, nowMs), `the newest write of ${key} at ${nowMs} ms`);
    }
  }

  #execute(attempt: InvalidationAttempt): void {
    for (const key of [...this.#cached.keys()])
      if (attempt.scope === 'key' ? key === attempt.name : key.startsWith(attempt.name))
        this.#cached.delete(key);
    this.#pending.acknowledge(attempt);
  }

  #newest(key: string, untilMs: number): number {
    const known = this.#writes.filter((write) => write.key === key && write.atMs <= untilMs);
    return known.at(-1)?.atMs ?? -1;
  }
}

const regionStep = fc.oneof(
  fc.record({
    op: fc.constantFrom('write' as const, 'read' as const),
    key: fc.constantFrom('a:1', 'a:2', 'b:1'),
  }),
  fc.record({ op: fc.constant('pass' as const), ms: fc.integer({ min: 1, max: 2 * LAG_MS }) }),
  fc.record({ op: fc.constantFrom('cut' as const, 'heal' as const) }),
);

test('in a region with a lagging database replica, only pending keys can have stale values', () => {
  const pauses = { firstPauseMs: 20, maxPauseMs: 100 };
  const options = { maxBytes: 1e6, maxPrefixes: 1, isUnsent: true, againMs: LAG_MS, ...pauses };
  const steps = fc.array(regionStep, { maxLength: 80, size: 'max' });
  fc.assert(
    fc.property(fc.nat(3), fc.integer(), steps, (maxKeys, seed, steps) => {
      const pending = new RetryQueue(new Random(seed), { ...options, maxKeys });
      const region = new LateRegion(pending);
      for (const step of steps) {
        if (step.op === 'pass') region.pass(step.ms);
        else if (step.op === 'write' || step.op === 'read') region[step.op](step.key);
        else region[step.op]();
      }
      region.heal();
      region.pass(1_000);
      assert.equal(pending.nextDueMs, Number.POSITIVE_INFINITY, 'everything was acknowledged');
    }),
    { numRuns: 500 },
  );
});

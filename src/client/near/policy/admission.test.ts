import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../../base/index.js';
import { Admission, WINDOW_READS } from './admission.pure.js';

/** A working set that holds up to `capacity` keys in LRU order, in front of a server that has a value for every key. */
class Process {
  readonly admission = new Admission();
  readonly #hitsOf = new Map<string, number>();
  readonly #capacity: number;
  hits = 0;
  tracked = 0;

  constructor(capacity = 20_000) {
    this.#capacity = capacity;
  }

  read(key: string): void {
    const { admission } = this;
    const hits = this.#hitsOf.get(key);
    if (hits !== undefined) {
      this.#hitsOf.delete(key);
      this.#hitsOf.set(key, hits + 1);
      this.hits++;
      admission.countHit(key, hits + 1);
      return;
    }
    const isWanted = admission.wants(key);
    admission.sawValue(key, isWanted);
    if (!isWanted) return;
    this.tracked++;
    admission.countEntered();
    this.#hitsOf.set(key, 0);
    if (this.#hitsOf.size > this.#capacity) this.#hitsOf.delete(this.#hitsOf.keys().next().value as string);
  }

  change(key: string): void {
    if (this.#hitsOf.delete(key)) this.admission.countInvalidation();
  }

  clear(): void {
    this.#hitsOf.clear();
  }

  /** Returns the shares of the steps that were hits, and that were tracked. */
  run(seconds: number, step: (i: number) => void, stepsPerSecond = 5_000) {
    this.hits = this.tracked = 0;
    for (let second = 0; second < seconds; second++) {
      for (let i = 0; i < stepsPerSecond; i++) step(i);
      this.admission.tick(this.#hitsOf.size);
      if (this.admission.state !== 'keeping') this.clear();
    }
    const steps = seconds * stepsPerSecond;
    return { hits: this.hits / steps, tracked: this.tracked / steps };
  }
}

function uniform(keys: number): () => string {
  const random = new Random(1);
  return () => `user:${random.below(keys)}`;
}

test('nothing is kept in the first two seconds, however many reads there are', () => {
  const process = new Process();
  assert.equal(process.run(2, () => process.read('a')).tracked, 0);
  assert.ok(process.run(1, () => process.read('a')).hits > 0.99);
});

test('a process with little traffic needs two windows of reads', () => {
  const process = new Process();
  assert.equal(process.run(200, () => process.read('a'), WINDOW_READS / 100).tracked, 0);
  assert.ok(process.run(10, () => process.read('a'), WINDOW_READS / 100).hits > 0.98);
});

test('a uniform set of keys that fits is served almost completely', () => {
  const [process, key] = [new Process(), uniform(15_000)];
  process.run(30, () => process.read(key()));
  assert.ok(process.run(10, () => process.read(key())).hits > 0.98);
});

test('no key of a large uniform set is ever tracked', () => {
  const [process, key] = [new Process(), uniform(150_000)];
  assert.equal(process.run(60, () => process.read(key())).tracked, 0);
});

test('keys that are read only once are not tracked, and do not turn the working set off', () => {
  const [process, key] = [new Process(), uniform(100)];
  let unique = 0;
  const step = (i: number): void => process.read(i % 2 === 0 ? key() : `once:${unique++}`);
  process.run(5, step);
  const { hits, tracked } = process.run(30, step);
  assert.equal(hits, 0.5);
  assert.ok(tracked < 0.001, `${tracked}`);
});

test('if the values do not fit, it rests for longer and longer, and returns when they do', () => {
  const [process, key] = [new Process(500), uniform(10_000)];
  const early = process.run(60, () => process.read(key())).tracked;
  const late = process.run(240, () => process.read(key())).tracked;
  assert.ok(early < 0.1 && late < early / 2, `${early}, then ${late}`);
  process.run(250, () => process.read('a'), WINDOW_READS);
  assert.equal(process.run(1, () => process.read('a')).hits, 1);
});

test('a key that changes before each read is rarely tracked, and returns once it is stable', () => {
  const process = new Process();
  const step = (i: number): void => {
    process.change('counter');
    process.read(i % 2 === 0 ? 'counter' : 'stable');
  };
  process.run(3, step);
  const { hits, tracked } = process.run(10, step);
  assert.equal(hits, 0.5);
  assert.ok(tracked < 0.01, `${tracked}`);
  assert.ok(process.run(1, () => process.read('counter')).hits > 0.98);
});

test('a key that changes after every few reads returns at once', () => {
  const process = new Process();
  const step = (i: number): void => {
    if (i % 10 === 0) process.change('a');
    process.read('a');
  };
  process.run(3, step);
  assert.equal(process.run(10, step).hits, 0.9);
});

test('if all keys change after every six reads, it rests most of the time', () => {
  const [process, key] = [new Process(), uniform(100)];
  const step = (i: number): void => {
    if (i % 6 === 0) process.change(key());
    process.read(key());
  };
  const { tracked } = process.run(300, step);
  assert.ok(tracked < 0.03, `${tracked}`);
});

test('dropping all values once does not turn it off', () => {
  const [process, key] = [new Process(), uniform(10_000)];
  process.run(40, () => process.read(key()));
  process.clear();
  process.run(2, () => process.read(key()));
  assert.equal(process.admission.state, 'keeping');
});

test('keys that are read in a fixed order are all kept, even those that share a place in the table', () => {
  const process = new Process();
  const step = (i: number): void => process.read(`user:${i}`);
  process.run(25, step, 6_000);
  assert.ok(process.run(1, step, 6_000).hits > 0.99);
});

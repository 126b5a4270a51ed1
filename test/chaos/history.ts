/**
 * Collects the operations of all clients. One is checked when all operations that may have affected it are reported.
 */
import type { Cost } from './faults.js';
import { type KeyFindings, KeyHistory } from './key-history.js';
import { keysOfShard, shardOf } from './keys.js';
import type { TakenLock } from './locks.js';
import { DONE, describeOperation, type Operation, operationsOf, READ } from './operations.js';
import { SingleWriter } from './single-writer.js';

/** No operation takes longer. */
const LONGEST_NS = 3e9;
/** All are counted. */
const MAX_DESCRIBED = 5;
const SHOWN = 12;

export class History {
  readonly writers = new SingleWriter();
  readonly lost: { readonly shard: number; readonly one: Operation }[] = [];
  readonly locks: TakenLock[] = [];
  undone = 0;
  impossible = 0;
  readonly described: string[] = [];
  readonly counts = { operations: 0, writes: 0, reads: 0, sureReads: 0 };
  /** Of the current fault. */
  cost: { readonly shard: number; readonly cost: Cost } | undefined;
  readonly #perShard: number;
  readonly #keys = new Map<number, KeyHistory>();
  /** By shard: keys that were changed since their last audit. */
  readonly #changed = new Map<number, Set<number>>();

  constructor(clients: number) {
    this.#perShard = keysOfShard(clients);
  }

  /** `isOutside`: the client is never cut off with a primary. */
  tell(rows: Float64Array, isOutside: boolean): void {
    const { counts } = this;
    for (const one of operationsOf(rows)) {
      const shard = shardOf(one.key, this.#perShard);
      counts.operations++;
      if (one.kind === READ) {
        counts.reads++;
        if (one.outcome === DONE) counts.sureReads++;
      } else {
        if (one.outcome === DONE) counts.writes++;
        this.#changedOf(shard).add(one.key);
      }
      this.writers.take(shard, one);
      this.#keyOf(one.key).take(one);
      if (isOutside && this.cost?.shard === shard) this.cost.cost.take(one);
    }
  }

  /** The changed keys of a shard, which count as unchanged from now on. */
  takeChanged(shard: number): number[] {
    const keys = [...this.#changedOf(shard)];
    this.#changed.delete(shard);
    return keys;
  }

  /** Checks reads, when all operations that ended before `toldNs` are reported. */
  check(toldNs: number): void {
    for (const [key, history] of this.#keys) {
      const shard = shardOf(key, this.#perShard);
      const found = history.check(toldNs - LONGEST_NS);
      for (const one of found.lost) this.lost.push({ shard, one });
      this.#describe(key, history, found);
    }
  }

  /** What happened to a write, in lines. */
  storyOf(one: Operation): string {
    const history = this.#keyOf(one.key);
    return `key ${one.key}: ${describeOperation(one, one.startNs)}. Operations on this key:\n${story(history, one)}`;
  }

  #describe(key: number, history: KeyHistory, { undone, impossible }: KeyFindings): void {
    this.undone += undone.length;
    this.impossible += impossible.length;
    for (const { read, by } of undone)
      this.#tellOf(key, history, read, `was deleted before: ${describeOperation(by, read.startNs)}`);
    for (const read of impossible) this.#tellOf(key, history, read, 'was refused, or never written');
  }

  #tellOf(key: number, history: KeyHistory, read: Operation, words: string): void {
    if (this.described.length >= MAX_DESCRIBED) return;
    const what = `key ${key}: ${describeOperation(read, read.startNs)}. The value ${words}. Operations on this key:`;
    this.described.push(`${what}\n${story(history, read)}`);
  }

  #keyOf(key: number): KeyHistory {
    let history = this.#keys.get(key);
    if (history === undefined) {
      history = new KeyHistory();
      this.#keys.set(key, history);
    }
    return history;
  }

  #changedOf(shard: number): Set<number> {
    let keys = this.#changed.get(shard);
    if (keys === undefined) {
      keys = new Set();
      this.#changed.set(shard, keys);
    }
    return keys;
  }
}

function story(history: KeyHistory, at: Operation): string {
  const near = [...history.changes]
    .sort((a, b) => Math.abs(a.endNs - at.startNs) - Math.abs(b.endNs - at.startNs))
    .slice(0, SHOWN)
    .sort((a, b) => a.startNs - b.startNs);
  return near.map((one) => `    ${describeOperation(one, at.startNs)}`).join('\n');
}

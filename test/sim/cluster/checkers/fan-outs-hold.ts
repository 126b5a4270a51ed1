/**
 * Once a fan-out is complete, no read finds a value that was written before it began and that it was meant to delete.
 * This includes near caches and replicas. A read that is marked as stale may find the value for MAX_STALE_MS more.
 */
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { LONGEST_STALE_MS } from './stale-reads-end.js';

interface Deletion {
  readonly what: string;
  readonly tag: string | undefined;
  /** The number of writes that had been executed when it began. */
  readonly writes: number;
}

interface Read {
  readonly beganMs: number;
  /** The number of fan-outs that were complete when it began. */
  readonly done: number;
}

export class FanOutsHold implements Checker<ClusterFact> {
  readonly name = 'fan-outs-hold';
  /** The last write of each value. A value is written twice if the network repeats the request. */
  readonly #values = new Map<number, { readonly place: number; readonly tags: readonly string[] }>();
  readonly #running = new Map<number, Deletion>();
  readonly #done: (Deletion & { readonly doneMs: number })[] = [];
  readonly #reads = new Map<number, Read>();
  #writes = 0;

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    switch (fact.kind) {
      case 'wrote':
        if (fact.value !== undefined && fact.cause === undefined)
          this.#values.set(fact.value, {
            place: ++this.#writes,
            tags: fact.tags?.map(({ tag }) => tag) ?? [],
          });
        break;
      case 'fan-out-began':
        this.#running.set(fact.id, { what: fact.what, tag: fact.tag, writes: this.#writes });
        break;
      case 'fan-out-done':
        this.#done.push({ ...(this.#running.get(fact.id) as Deletion), doneMs: nowMs });
        break;
      case 'read-began':
        this.#reads.set(fact.id, { beganMs: nowMs, done: this.#done.length });
        break;
      case 'read':
        this.#check(fact);
        break;
    }
  }

  #check({ id, key, value, isUnderLease }: Extract<ClusterFact, { kind: 'read' }>): void {
    const read = this.#reads.get(id);
    this.#reads.delete(id);
    const written = value === undefined ? undefined : this.#values.get(value);
    if (read === undefined || written === undefined) return;
    for (let index = 0; index < read.done; index++) {
      const { what, tag, writes, doneMs } = this.#done[index];
      if (written.place > writes || (tag !== undefined && !written.tags.includes(tag))) continue;
      if (isUnderLease || read.beganMs - doneMs > LONGEST_STALE_MS)
        throw new Violation(
          `a read of ${key} found ${value}, after a ${what} was complete at ${Math.round(doneMs)} ms`,
        );
    }
  }
}

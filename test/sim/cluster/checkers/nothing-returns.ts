/**
 * What the in-sync set acknowledged is never undone: a later read that a primary answers under its lease finds that
 * value or a newer one.
 *
 * Values are unique and executed in one order. Keys may be missing after their shard began empty, or after a replica
 * that was too small for all of them was promoted.
 */
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

interface KeyHistory {
  /** Of each value, and of the last delete. */
  readonly places: Map<number, number>;
  lastDelete: number;
  /** The last acknowledged one. */
  floor: number;
  floorIsDelete: boolean;
  /** When it was acknowledged. */
  floorMs: number;
}

interface Read {
  readonly floor: number;
  readonly floorIsDelete: boolean;
  readonly floorMs: number;
}

export class NothingReturns implements Checker<ClusterFact> {
  readonly name = 'nothing-returns';
  readonly #keys = new Map<string, KeyHistory>();
  readonly #reads = new Map<number, Read>();
  /** By shard, epoch, offset and key. A value has two places if its request was repeated. */
  readonly #places = new Map<string, number>();
  #place = 0;
  /** By shard: when it last lost data for such a reason, and the epoch in which it began empty. */
  readonly #lostSomeMs = new Map<number, number>();
  readonly #began = new Map<number, number>();
  readonly #shardOf = new Map<string, number>();

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    switch (fact.kind) {
      case 'wrote': {
        const key = this.#key(fact.key);
        this.#shardOf.set(fact.key, fact.shard);
        const place = ++this.#place;
        if (fact.value === undefined) key.lastDelete = place;
        else key.places.set(fact.value, place);
        this.#places.set(positionOf(fact), place);
        break;
      }
      case 'acknowledged': {
        if (!fact.byAll) break;
        const key = this.#key(fact.key);
        const place = this.#places.get(positionOf(fact));
        if (place === undefined || place <= key.floor) break;
        Object.assign(key, { floor: place, floorIsDelete: fact.value === undefined, floorMs: nowMs });
        break;
      }
      case 'deleted-nothing': {
        const place = ++this.#place;
        this.#key(fact.key).lastDelete = place;
        this.#places.set(positionOf(fact), place);
        break;
      }
      case 'took-over':
        if (fact.part !== undefined) this.#lostSomeMs.set(fact.shard, nowMs);
        break;
      case 'committed':
        for (const { id, beganEpoch } of fact.topology.shards) {
          if (beganEpoch <= (this.#began.get(id) ?? 1)) continue;
          this.#began.set(id, beganEpoch);
          this.#lostSomeMs.set(id, nowMs);
        }
        break;
      case 'read-began': {
        const { floor, floorIsDelete, floorMs } = this.#key(fact.key);
        this.#reads.set(fact.id, { floor, floorIsDelete, floorMs });
        break;
      }
      case 'read':
        this.#check(fact);
        break;
      case 'holds':
        break;
    }
  }

  #check({ id, key: name, value, isUnderLease }: Extract<ClusterFact, { kind: 'read' }>): void {
    const read = this.#reads.get(id);
    this.#reads.delete(id);
    if (read === undefined || !isUnderLease) return;
    const key = this.#key(name);
    if (value === undefined) {
      const mayBeLost = (this.#lostSomeMs.get(this.#shardOf.get(name) ?? 0) ?? -1) >= read.floorMs;
      if (read.floor === 0 || read.floorIsDelete || key.lastDelete > read.floor || mayBeLost) return;
      throw new Violation(`a read of ${name} found nothing, after a write of it was acknowledged by all`);
    }
    const place = key.places.get(value);
    if (place === undefined) throw new Violation(`a read of ${name} found ${value}, which was never written`);
    if (place >= read.floor) return;
    const what = read.floorIsDelete ? 'a delete' : 'a later write';
    throw new Violation(`a read of ${name} found ${value}, after ${what} of it was acknowledged by all`);
  }

  #key(name: string): KeyHistory {
    let key = this.#keys.get(name);
    if (key === undefined) {
      key = { places: new Map(), lastDelete: 0, floor: 0, floorIsDelete: false, floorMs: 0 };
      this.#keys.set(name, key);
    }
    return key;
  }
}

function positionOf(fact: { shard: number; epoch: number; offset: number; key: string }): string {
  return `${fact.shard} ${fact.epoch} ${fact.offset} ${fact.key}`;
}

/**
 * What the in-sync set acknowledged is never undone: a later read that a primary answers under its lease finds that
 * value or a newer one.
 *
 * Values are unique and executed in one order. Keys may be missing after their shard began empty, or after a replica
 * that was too small for all of them was promoted. A flush, the delete of a tag and a move may also drop values. The copies
 * and sweeps of a move do not count as writes, so a value that moves keeps its place in the order.
 */
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { positionOf } from '../histories.js';
import { ownerOf } from '../slot-of.js';

interface KeyHistory {
  /** Of each value, and of the last delete. */
  readonly places: Map<number, number>;
  lastDelete: number;
  /** The last acknowledged one. */
  floor: number;
  floorIsDelete: boolean;
  /** When it was acknowledged. */
  floorMs: number;
  /** When the shard that owned the key last lost data for one of the first two reasons. */
  lostMs: number;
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
  /** By shard: the epoch in which it began empty. */
  readonly #began = new Map<number, number>();
  #newest: Topology | undefined;

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    switch (fact.kind) {
      case 'wrote': {
        if (fact.cause !== undefined) break;
        const key = this.#key(fact.key);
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
      case 'drops':
        for (const key of fact.keys) this.#key(key).lastDelete = ++this.#place;
        break;
      case 'took-over':
        if (fact.part !== undefined) this.#lose(fact.shard, nowMs);
        break;
      case 'committed':
        if (fact.topology.version > (this.#newest?.version ?? 0)) this.#newest = fact.topology;
        for (const { id, beganEpoch } of fact.topology.shards) {
          if (beganEpoch <= (this.#began.get(id) ?? 1)) continue;
          this.#began.set(id, beganEpoch);
          this.#lose(id, nowMs);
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
      const mayBeLost = key.lostMs >= read.floorMs;
      if (read.floor === 0 || read.floorIsDelete || key.lastDelete > read.floor || mayBeLost) return;
      throw new Violation(`a read of ${name} found nothing, after a write of it was acknowledged by all`);
    }
    const place = key.places.get(value);
    if (place === undefined) throw new Violation(`a read of ${name} found ${value}, which was never written`);
    if (place >= read.floor) return;
    const what = read.floorIsDelete ? 'a delete' : 'a later write';
    throw new Violation(`a read of ${name} found ${value}, after ${what} of it was acknowledged by all`);
  }

  #lose(shard: number, nowMs: number): void {
    for (const [name, key] of this.#keys) if (ownerOf(this.#newest, name) === shard) key.lostMs = nowMs;
  }

  #key(name: string): KeyHistory {
    let key = this.#keys.get(name);
    if (key === undefined) {
      key = { places: new Map(), lastDelete: 0, floor: 0, floorIsDelete: false, floorMs: 0, lostMs: -1 };
      this.#keys.set(name, key);
    }
    return key;
  }
}

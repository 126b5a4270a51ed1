/**
 * No stale read, by a replica or a primary without its lease, finds a value that was replaced more than MAX_STALE_MS
 * ago, as acknowledged by the in-sync set. That such reads are marked is checked by nothing-returns.
 */
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { positionOf } from '../histories.js';
import { MAX_STALE_MS } from '../node-service.js';

/** Clocks drift. */
const SLOWEST = 1 / (1 - 0.05);
const SLACK_MS = 50;
/** MAX_STALE_MS in true time. */
export const LONGEST_STALE_MS = MAX_STALE_MS * SLOWEST + SLACK_MS;

interface KeyHistory {
  readonly places: Map<number, number>;
  /** When each position was acknowledged by all. */
  readonly floors: { readonly place: number; readonly atMs: number }[];
}

export class StaleReadsEnd implements Checker<ClusterFact> {
  readonly name = 'stale-reads-end';
  readonly #keys = new Map<string, KeyHistory>();
  readonly #began = new Map<number, number>();
  /** By shard, epoch, offset and key. */
  readonly #written = new Map<string, number>();
  #place = 0;

  onFact(fact: ClusterFact, { nowMs }: Moment): void {
    switch (fact.kind) {
      case 'wrote': {
        const place = ++this.#place;
        // The copy that a move makes is as old as the original.
        if (fact.value !== undefined && fact.cause === undefined)
          this.#key(fact.key).places.set(fact.value, place);
        this.#written.set(positionOf(fact), place);
        break;
      }
      case 'deleted-nothing':
        this.#written.set(positionOf(fact), ++this.#place);
        break;
      case 'acknowledged': {
        const { floors } = this.#key(fact.key);
        const place = this.#written.get(positionOf(fact));
        if (!fact.byAll || place === undefined || place <= (floors.at(-1)?.place ?? 0)) break;
        floors.push({ place, atMs: nowMs });
        break;
      }
      case 'read-began':
        this.#began.set(fact.id, nowMs);
        break;
      case 'read':
        this.#check(fact);
        break;
    }
  }

  #check({ id, key, value }: Extract<ClusterFact, { kind: 'read' }>): void {
    const beganMs = this.#began.get(id);
    this.#began.delete(id);
    if (beganMs === undefined || value === undefined) return;
    const { places, floors } = this.#key(key);
    const place = places.get(value) ?? 0;
    const replaced = floors.find((floor) => floor.place > place);
    if (replaced === undefined) return;
    const oldMs = beganMs - replaced.atMs;
    if (oldMs <= LONGEST_STALE_MS) return;
    throw new Violation(`a read of ${key} finds ${value}, which was gone for ${Math.round(oldMs)} ms`);
  }

  #key(name: string): KeyHistory {
    let key = this.#keys.get(name);
    if (key === undefined) {
      key = { places: new Map(), floors: [] };
      this.#keys.set(name, key);
    }
    return key;
  }
}

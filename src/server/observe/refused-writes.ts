/**
 * Counts and logs the writes that a node refuses for lack of room. Packages often hide the error, and a tag set that lacks a
 * key then leaves that key's value stale, so this may be the only sign of the problem.
 */
import { formatBytes } from '../../base/index.js';
import type { Clock, Log } from '../config/options.js';
import { LogLimit } from '../log-limit.js';
import { quotedKey } from '../quoting.js';
import type { Stats } from './stats.js';

const LOG_EVERY_MS = 60_000;
/** The log names at most this many full collections in that time. */
const LOGGED_KEYS = 5;

export const OUT_OF_MEMORY_REMEDY =
  "Raise --max-memory, or delete keys that have no TTL. If a package's tag sets fill the node, clear that package's whole cache regularly, or prune it if the package can";
export const FULL_COLLECTION_REMEDY =
  "If a package lists the keys of a tag there, invalidating that tag now leaves stale values. Clear that package's whole cache once. From then on, invalidate that tag regularly, or prune it if the package can. Otherwise, spread the members over several keys";

interface RefusingNode {
  readonly stats: Stats;
  readonly clock: Clock;
  readonly log: Log;
}

export class RefusedWrites {
  readonly #node: RefusingNode;
  readonly #logLimit = new LogLimit({ periodMs: LOG_EVERY_MS, maxLines: LOGGED_KEYS });

  constructor(node: RefusingNode) {
    this.#node = node;
  }

  /** Call this when keys that the policy never evicts have left no room for a write. */
  outOfMemory(): void {
    const { stats, clock, log } = this.#node;
    stats.outOfMemoryWrites++;
    if (this.#logLimit.passes('memory', clock.monotonicMs()))
      log.warn(
        `This node refuses writes for lack of memory, because volatile-lru evicts only keys that have a TTL. ${OUT_OF_MEMORY_REMEDY}.`,
      );
  }

  /** `key` has one character for each byte. */
  fullCollection(db: number, key: string, maxBytes: number): void {
    const { stats, clock, log } = this.#node;
    stats.fullCollectionWrites++;
    stats.lastFullCollection = key;
    const name = quotedKey(key);
    if (this.#logLimit.passes('collection', clock.monotonicMs(), name))
      log.warn(
        `A write was refused, because the collection ${name} has reached the limit of ${formatBytes(maxBytes)}. ${FULL_COLLECTION_REMEDY}.`,
        { db },
      );
  }
}

/** Reads from a simulated replica that count as reads from its primary. What they find is reported to the checkers. */
import type { ShardCopy } from '#layers/cluster';
import type { HostClocks } from '../program.js';
import type { ClusterFact } from './facts.js';
import type { MapStore, Write } from './map-store.js';
import { NEAR_KEYS } from './near/messages.js';

/** The id of reads that end at once. */
const OWN_READ = 0;

interface ReadStep {
  readonly clocks: HostClocks;
  report(fact: ClusterFact): void;
  mark(name: string): void;
}

/** Reports what a client would read from this store now, for a node that may answer as under a write lease. */
export function reportRead(store: MapStore, key: string, step: ReadStep): void {
  step.report({ kind: 'read-began', id: OWN_READ, key });
  const members = store.entryOf(key)?.members;
  step.report({
    kind: 'read',
    id: OWN_READ,
    key,
    value: store.read(key),
    isUnderLease: true,
    ...(members && { members }),
  });
}

export class ReplicaReads {
  readonly #copy: ShardCopy<Write>;
  readonly #store: MapStore;
  readonly #isHere: (key: string) => boolean;
  #ticks = 0;

  /** `isHere`: whether a key belongs to the shard of this node. */
  constructor(copy: ShardCopy<Write>, store: MapStore, isHere: (key: string) => boolean) {
    this.#copy = copy;
    this.#store = store;
    this.#isHere = isHere;
  }

  /** Whether a read from this replica is as good as one from its primary. A small one may lack a key. */
  isExact(key: string, { clocks }: ReadStep): boolean {
    const store = this.#store;
    return (
      this.#isHere(key) && this.#copy.hasReadLease(clocks) && (!store.isPart || store.read(key) !== undefined)
    );
  }

  /** Reports what a client would read from this replica now. */
  tick(step: ReadStep): void {
    const key = NEAR_KEYS[++this.#ticks % NEAR_KEYS.length] as string;
    if (this.isExact(key, step)) reportRead(this.#store, key, step);
  }

  readHotKey(id: number, key: string, step: ReadStep): void {
    const { shard } = this.#copy;
    if (shard === undefined || !this.isExact(key, step)) return;
    step.mark('hot-read');
    const copyOf = { shard: shard.id, epoch: shard.epoch };
    step.report({ kind: 'read', id, key, value: this.#store.read(key), isUnderLease: true, copyOf });
  }
}

/** The hot keys of a simulated node. Instead of counting reads, it lets keys heat up and cool down at random. */
import { Random } from '#layers/base';
import { type ShardCopy, SharedKeys } from '#layers/cluster';
import type { HostClocks } from '../../program.js';
import { pick, textHash } from '../../random-streams.js';
import type { Write } from '../map-store.js';
import { NEAR_KEYS } from './messages.js';

/** A key stays hot or cold for up to one of these times. They are below and above LINGER_MS of SharedKeys. */
const CHANGES_MS = [1_000, 4_000, 16_000];

export class NodeHotKeys {
  readonly shared = new SharedKeys();
  readonly #random: Random;
  readonly #hot = new Set<string>();
  readonly #changesAtMs = new Map<string, number>();

  /** `life` is unique for each start of a node. */
  constructor(life: string) {
    this.#random = new Random(textHash(`hot keys of ${life}`));
  }

  /** Keys heat up at a write, since the replicas may lack it then. */
  written(key: string, { monotonicMs }: HostClocks): void {
    if (NEAR_KEYS.includes(key) && !this.#hot.has(key) && this.#changes(key, monotonicMs)) this.#hot.add(key);
  }

  /** Returns the keys that clients may read from replicas. `isOwn`: whether this node is the primary of a key. */
  tick(copy: ShardCopy<Write>, isOwn: (key: string) => boolean, { monotonicMs }: HostClocks): string[] {
    for (const key of this.#hot) if (this.#changes(key, monotonicMs)) this.#hot.delete(key);
    const progress = {
      epoch: copy.shard?.epoch ?? 0,
      offset: copy.held?.offset ?? 0,
      confirmed: copy.confirmed,
    };
    return this.shared.update(new Set([...this.#hot].filter(isOwn)), progress, monotonicMs);
  }

  /** Whether it is time for the key to heat up or cool down. If so, draws the next time. */
  #changes(key: string, nowMs: number): boolean {
    if (nowMs < (this.#changesAtMs.get(key) ?? 0)) return false;
    this.#changesAtMs.set(key, nowMs + this.#random.below(pick(this.#random, CHANGES_MS)));
    return true;
  }
}

/**
 * Puts the values that a node pushes into the near cache. The node sends one only if this process has asked for it, which it does
 * when another process changes a key that it reads often. The value is then treated like the answer to a read.
 */
import { BoundedMap } from '../../base/index.js';
import type { HitAnswer, TimeSource } from '../../engines/index.js';
import { mayCallApplication, readAnswer, type ValueCodec } from '../values/stored-value.js';
import type { EntryOptions, LocalState } from './local-state.js';

/** The node does not report a request that it has dropped, so the oldest entries make room for new ones. */
const MAX_AWAITED = 1_000;

export class PushedValues {
  readonly #awaited = new BoundedMap<string, EntryOptions & { readonly sentMs: number }>(MAX_AWAITED);
  readonly #local: LocalState;
  readonly #codec: ValueCodec;
  readonly #time: TimeSource;

  constructor(local: LocalState, codec: ValueCodec, time: TimeSource) {
    this.#local = local;
    this.#codec = codec;
    this.#time = time;
  }

  /** See `ChangeSink.awaitsNext`. A serializer or a schema of the application needs the async context of a caller, and a push has none. */
  awaitsNext(name: string): boolean {
    const entry = this.#local.near?.busyEntry(name);
    if (entry === undefined || mayCallApplication(this.#codec, entry.schema)) return false;
    const { schema, refreshes: earlyRefresh } = entry;
    this.#awaited.set(name, { schema, earlyRefresh, keeper: undefined, sentMs: this.#time.now() });
    return true;
  }

  onNext(name: string, hit: HitAnswer): void {
    const awaited = this.#awaited.get(name);
    if (awaited === undefined) return;
    this.#awaited.delete(name);
    const stored = readAnswer(this.#codec, hit, awaited.schema);
    if (stored !== undefined) this.#local.offerHit(name, stored, hit, awaited.sentMs, awaited);
  }

  /** Call this when a node has become untrusted. Its pushes bypass the checks that its answers have to pass. */
  clear(): void {
    this.#awaited.clear();
  }
}

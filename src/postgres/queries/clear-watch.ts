/**
 * Notices when the results in the cache are deleted by anything other than the reader, such as `cache.clear()`, `nuthatch invalidate`,
 * `FLUSHALL` or the delete of a default tag. All of those also delete one more key, the *witness*, which has the cache's prefix and the
 * default tags of the results. A process reads it whenever it renews its lease, and drops the results in its memory if it has changed.
 *
 * A `clear` may delete the witness long before the last result. So whoever stores a new witness first invalidates all results.
 */
import { randomUUID } from 'node:crypto';
import { DoublingPauses } from '../../base/index.js';
import { AdapterApi } from '../../client/adapter-api.js';
import type { Cache } from '../../client/index.js';
import { hashOf, RESULTS } from '../catalog/tags.pure.js';
import { LEASE_MS } from '../channel/deliveries.pure.js';
import type { FollowerServices } from '../coordination/follower-services.js';

/** If the cache does not store the witness, the attempts become this rare. */
const MAX_PAUSE_MS = 60_000;

export class ClearWatch {
  /** The results in memory may be served before this time. */
  untilMs = Number.NEGATIVE_INFINITY;
  readonly #records: AdapterApi;
  readonly #tags: readonly string[];
  readonly #key: string;
  readonly #services: () => FollowerServices;
  readonly #onCleared: () => void;
  readonly #pauses = new DoublingPauses(1, MAX_PAUSE_MS);
  #witness: string | undefined;
  #retryMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  /** @param records The part that holds the witnesses. */
  constructor(
    records: Cache,
    tags: readonly string[],
    services: () => FollowerServices,
    onCleared: () => void,
  ) {
    this.#records = new AdapterApi(records);
    this.#tags = tags;
    this.#key = `witness${tags.length === 0 ? '' : hashOf(JSON.stringify(tags))}`;
    this.#services = services;
    this.#onCleared = onCleared;
    this.#records.declareRecords('witness');
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const { keys, now } = this.#services();
    const startMs = now();
    if (this.#isChecking || startMs < this.#retryMs || keys.isClosed) return;
    this.#isChecking = true;
    const witness = await this.#read().catch(() => undefined);
    this.#isChecking = false;
    if (witness === undefined) return;
    if (witness !== this.#witness) this.#onCleared();
    this.#witness = witness;
    this.untilMs = startMs + LEASE_MS;
  }

  async #read(): Promise<string | undefined> {
    const { keys, now } = this.#services();
    const calls = this.#records.watchCalls();
    const { value, ticket } = await calls.getOrTicket(this.#key, { wait: '1s', tags: this.#tags });
    if (ticket === undefined) {
      this.#pauses.reset();
      return String(value);
    }
    try {
      if (calls.hasFailed) return undefined;
      this.#retryMs = now() + this.#pauses.nextMs();
      await keys.deleteTags([RESULTS]);
      const witness = randomUUID();
      return (await ticket.set(witness)) ? witness : undefined;
    } finally {
      ticket.release();
    }
  }
}

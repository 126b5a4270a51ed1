/**
 * Tracks the random ID of the cache, from which the names of the slots are derived. Because of it, several caches that follow
 * one database each get a reader without being configured differently. After an eviction, the same ID is stored again.
 */
import { processWide } from '../../engines/index.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import type { ServerStatus } from '../database/server-rules.pure.js';

/** A reader of this cache would have given up its slot before this time (see election.pure.ts). */
const MAX_SILENCE_MS = 75_000;

const SLOT_NAME = /^(nuthatch_[\da-f]{16})(?:_spare)?$/;
const MEMORY_IN_SEVERAL_PROCESSES =
  'This cache is kept in memory, but another process follows the same database with a cache of its own. Neither a write nor caughtUp() waits for the other cache, so a process can miss a write that has resolved in another one. Replace the option memory by the url of a cache server that all processes share.';

/** The names of the readers' slots of all followers in this process. */
const slotsOfProcess = processWide('readerSlots', () => new Set<string>());

export class CacheIdentity {
  /** It is undefined until the cache has been reached. */
  id: string | undefined;
  readonly #services: FollowerServices;
  /** The reader, its latest announcement, and since when both have been the same. */
  #silence = { state: '', sinceMs: 0 };

  constructor(services: FollowerServices) {
    this.#services = services;
  }

  /** Reads the ID. It resolves to false if the cache is unreachable. */
  async refresh(): Promise<boolean> {
    const { keys, problems, process } = this.#services;
    try {
      this.id = await keys.cacheId(this.id ?? process);
      problems.clear('cache');
      return true;
    } catch (error) {
      problems.fail('cache', error);
      this.#silence.state = '';
      return false;
    }
  }

  /** Reports an in-memory cache that is not the only one. Caches on servers may be several on purpose, as with regions. */
  checkIsAlone({ slots }: ServerStatus, ownSlot: string): void {
    const { keys, problems } = this.#services;
    slotsOfProcess.add(ownSlot);
    if (!keys.isInMemory) return;
    const hasOther = Object.entries(slots).some(([name, slot]) => {
      const [, reader = ownSlot] = SLOT_NAME.exec(name) ?? [];
      return slot?.isOfDatabase && !slotsOfProcess.has(reader);
    });
    problems.setBrokenPromise(MEMORY_IN_SEVERAL_PROCESSES, hasOther);
  }

  /**
   * A cache that was restored from a backup of another one has the same ID, and so the other cache's reader holds the slot.
   * This method chooses a new ID if a reader keeps its slot without ever writing to this cache.
   *
   * @param readerPid The owner of the reader's slot, if there is one.
   */
  async replaceIfShared(readerPid: number | null | undefined): Promise<void> {
    const { keys, process, now, inform } = this.#services;
    const state = `${readerPid} ${keys.lastReadMs}`;
    if (readerPid === undefined || state !== this.#silence.state) this.#silence = { state, sinceMs: now() };
    if (now() - this.#silence.sinceMs < MAX_SILENCE_MS) return;
    this.#silence.state = '';
    await keys.replaceCacheId(`${process}:${readerPid}`);
    inform(
      'This cache seems to be a copy of another one that follows the same database, so it gets its own reader.',
    );
  }
}

/**
 * Keeps a load from holding its load lease in the queue of its loader group. Other processes would wait for that key, although
 * they may have room to load it.
 *
 *   granted, but the group is full ── release the load lease ── wait for a turn ── ask again ──┬── granted: load, ahead of the queue
 *                                                                                             └── a hit, or a wait: pass the turn on
 *
 * A load whose read has got no answer also asks again in its turn, instead of bypassing a server that was only busy.
 *
 * A turn is a place in the group that is held during that one round trip. The keys of a batch share one.
 */

import type { LoadPermit } from '../limit/load-permit.js';
import { LoadPriority } from '../limit/load-priority.js';
import type { LoaderGroup } from '../limit/loader-group.js';
import type { Caller, LoadRequest } from './load-request.js';
import type { LoadServices } from './load-services.js';
import type { Load } from './single-flight.pure.js';

export class Turn {
  readonly priority = new LoadPriority(false);
  /** It rejects with LoadShed. */
  readonly admitted: Promise<void>;
  #permit: LoadPermit | undefined;
  #loads = 0;

  constructor(group: LoaderGroup, key: string, onDequeued: () => void) {
    this.admitted = group
      .enter(key, this.priority)
      .then((permit) => {
        this.#permit = permit;
      })
      .finally(onDequeued);
  }

  join(): void {
    this.#loads++;
  }

  /** Each load calls this after it has entered the group itself, or has no need to. */
  leave(): void {
    if (--this.#loads === 0) this.#permit?.end();
  }
}

export class GroupTurns {
  readonly #cache: LoadServices;
  readonly #queued = new Map<LoadRequest, Turn>();

  constructor(cache: LoadServices) {
    this.#cache = cache;
  }

  /**
   * Returns the turn that a load has to wait for, or undefined if it enters the group directly. It does so if it has room, if no other
   * process has any, if it goes ahead of the queue anyway, or if it has `forceFresh`.
   */
  join(load: Load<Caller>): Turn | undefined {
    const { cycles, groups, reporter } = this.#cache;
    const { key, request } = load;
    const group = groups.get(request.options.group);
    if (group === undefined || !group.isCrowded || load.admission !== 'normal') return undefined;
    if (request.within !== undefined || request.isForced || request.options.isQuery) return undefined;
    if (cycles.hasNestedReads(key)) return undefined;
    const turn =
      this.#queued.get(request) ?? new Turn(group, reporter.keyOf(key), () => this.#queued.delete(request));
    this.#queued.set(request, turn);
    cycles.queuedUntil(key, turn.priority, turn.admitted);
    turn.join();
    return turn;
  }
}

/**
 * Ends a load by giving its value or error to the callers that may use it (load-ending.pure.ts). The other callers move
 * to a new load.
 */

import type { TimeSource } from '../../engines/index.js';
import type { Outcome } from '../observe/outcomes.js';
import type { Reporter } from '../observe/reporter.js';
import { fits } from '../values/schema.js';
import type { Stored, ValueUse } from '../values/stored-value.js';
import { STALE } from './lineage.pure.js';
import type { LoadEnding, ValueEnding } from './load-ending.pure.js';
import type { Caller } from './load-request.js';
import type { LoadServices } from './load-services.js';
import type { Privacy } from './nested-reads.js';
import type { Load, SingleFlight } from './single-flight.pure.js';

type StartLoad = (load: Load<Caller>) => unknown;

/** When each caller first had to read again because of an error that belonged to another caller. */
const retryingSinceMs = new WeakMap<Caller, number>();

export class LoadResults {
  readonly #flights: SingleFlight<Caller>;
  readonly #reporter: Reporter;
  readonly #time: TimeSource;
  readonly #startAgain: StartLoad;
  readonly #runAlone: StartLoad;

  /**
   * @param startAgain Starts the new load of the callers that cannot use a result.
   * @param runAlone Runs the loader of a caller that has been separated from the others.
   */
  constructor(options: LoadServices, startAgain: StartLoad, runAlone: StartLoad) {
    this.#flights = options.local.flights;
    this.#reporter = options.reporter;
    this.#time = options.time;
    this.#startAgain = startAgain;
    this.#runAlone = runAlone;
  }

  /** Ends a load with a value. `stored` is undefined if the loader found nothing. */
  resolve(
    load: Load<Caller>,
    ending: ValueEnding,
    stored: Stored | undefined,
    use: ValueUse = 'shared',
  ): void {
    const { callers, next } = this.#flights.settle(load, holdBackMisfits(load, ending, stored));
    resolveEach(load, callers, stored, ending, use);
    if (next !== undefined) this.#startAgain(next);
  }

  reject(load: Load<Caller>, ending: LoadEnding, error: unknown): void {
    if (ending === 'abandoned') this.#rejectOwner(load, error);
    const { callers, next } = this.#flights.settle(load, ending);
    rejectEach(load, callers, error);
    if (next !== undefined) this.#startAgain(next);
  }

  /**
   * Gives an error to the owner alone. The other callers then take turns, so each may have to wait for many loads that end
   * this way. After `waitTimeout`, a caller therefore runs its own loader at once.
   */
  #rejectOwner(load: Load<Caller>, error: unknown): void {
    // The owner has already left, and the error is none of the others' concern.
    if (load.hasLostOwner) return;
    const nowMs = this.#time.now();
    const owners = load.callers.filter(({ request }) => request === load.request);
    for (const owner of owners) this.#flights.leave(owner);
    rejectEach(load, owners, error);
    for (const caller of [...load.callers]) {
      const sinceMs = retryingSinceMs.get(caller) ?? nowMs;
      retryingSinceMs.set(caller, sinceMs);
      if (caller.load === load && nowMs - sinceMs > caller.request.options.waitTimeoutMs)
        this.#runAlone(this.#flights.separate(load, caller.request));
    }
  }

  /** Lets the other callers move on, because the result is only for the owner. So is a value that the owner builds from it. */
  readonly keepPrivate = (load: Load<Caller>, privacy: Privacy): void => {
    if (load.stage !== 'asked') return;
    if (privacy === 'every call')
      for (const request of new Set(load.callers.map((caller) => caller.request)))
        if (request !== load.request) this.#runAlone(this.#flights.separate(load, request));
    const next = this.#flights.keepPrivate(load);
    if (next !== undefined) this.#startAgain(next);
    load.request.outer?.keepPrivate(privacy);
  };

  /** Gives a loaded value to the first callers, which may use it even if the server refuses it. The load goes on. */
  resolveFirstCallers(load: Load<Caller>, stored: Stored | undefined): void {
    holdBackMisfits(load, 'refused', stored);
    resolveEach(load, this.#flights.takeFirst(load), stored, 'refused', 'shared');
  }

  /** Rejects the first callers at once, and the later callers if the server confirms that the error is not stale. */
  async rejectIfConfirmed(load: Load<Caller>, confirmed: Promise<boolean>, error: unknown): Promise<void> {
    this.#flights.filling(load);
    rejectEach(load, this.#flights.takeFirst(load), error);
    this.reject(load, (await confirmed) ? 'accepted' : 'refused', error);
  }

  serveStale(load: Load<Caller>, stale: Stored): void {
    this.#reporter.counts.staleHits++;
    load.lineage = STALE;
    this.resolve(load, 'stale', stale);
  }

  /** Handles an error that nothing else has caught, so that no caller is left waiting. */
  failUnexpectedly(load: Load<Caller>, error: unknown): void {
    if (!load.isSettled) this.reject(load, 'failed', error);
    else this.#reporter.cacheError('read', this.#reporter.keyOf(load.key), error);
  }
}

/**
 * Callers from parts with different schemas can share a load, but only the schema of the first one has checked the
 * value. A caller whose own schema rejects the value is turned into a later caller, so that it reads again.
 *
 * @returns The ending to settle the load with. An accepted fill would give the value to all callers.
 */
function holdBackMisfits(load: Load<Caller>, ending: LoadEnding, stored: Stored | undefined): LoadEnding {
  const { callers, request } = load;
  if (callers.length === 1 && callers[0].request === request) return ending;
  const checked = request.options.schema;
  let hasMisfits = false;
  for (const caller of callers) {
    const { schema } = caller.request.options;
    const isMisfit = schema !== checked && !caller.request.owner.run(() => fits(schema, stored));
    if (isMisfit || ending === 'accepted') caller.isFirst = !isMisfit;
    hasMisfits ||= isMisfit;
  }
  return hasMisfits && ending === 'accepted' ? 'refused' : ending;
}

/**
 * Resolves each caller with the value. If `use` is 'exclusive', the last caller receives the original value instead of
 * a clone.
 */
function resolveEach(
  load: Load<Caller>,
  callers: readonly Caller[],
  stored: Stored | undefined,
  ending: ValueEnding,
  use: ValueUse,
): void {
  let left = callers.length;
  for (const caller of callers) {
    try {
      const value = stored && cloneFor(caller, stored, --left === 0 ? use : 'shared');
      caller.outcome = outcomeOf(ending, caller.request === load.request);
      caller.lineage = load.lineage;
      caller.resolve(value);
    } catch (error) {
      caller.reject(error);
    }
  }
}

/** A value that has kept its data is cloned by the serializer, which may be the application's. */
function cloneFor({ request }: Caller, stored: Stored, use: ValueUse): unknown {
  return stored.data === undefined ? stored.forReader(use) : request.owner.run(() => stored.forReader(use));
}

function rejectEach(load: Load<Caller>, callers: readonly Caller[], error: unknown): void {
  for (const caller of callers) {
    caller.lineage = load.lineage;
    caller.reject(error);
  }
}

/**
 * Returns the outcome of a caller that receives a value.
 *
 * @param isOwnLoad True if the load uses this caller's loader.
 */
function outcomeOf(ending: ValueEnding, isOwnLoad: boolean): Outcome {
  switch (ending) {
    case 'hit':
    case 'stale':
      return ending;
    case 'waited':
      return 'wait';
    case 'accepted':
    case 'refused':
      return isOwnLoad ? 'load' : 'wait';
    case 'bypassed':
    case 'unanswered':
      return 'bypass';
  }
}

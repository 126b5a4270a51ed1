/**
 * Runs a loader without a load lease, and does not store its result. A read falls back to this if no server answers, or
 * if it has waited too long for another process. Its callers still share one run of the loader.
 */

import type { OngoingWork } from '../../engines/index.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { Reporter } from '../observe/reporter.js';
import type { BlockedCallers } from './blocked-callers.js';
import type { LoadAndFill } from './load-and-fill.js';
import type { LoadCycles } from './load-cycles.js';
import type { BypassEnding } from './load-ending.pure.js';
import type { Caller } from './load-request.js';
import type { LoadResults } from './load-results.js';
import type { LoadServices } from './load-services.js';
import type { Loaded } from './run-loader.js';
import type { Load, SingleFlight } from './single-flight.pure.js';

export class CacheBypass {
  readonly #flights: SingleFlight<Caller>;
  readonly #loads: LoadAndFill;
  readonly #cycles: LoadCycles;
  readonly #reporter: Reporter;
  readonly #results: LoadResults;
  readonly #work: OngoingWork;
  readonly #blocked: BlockedCallers;

  constructor(options: LoadServices, results: LoadResults, work: OngoingWork, blocked: BlockedCallers) {
    this.#flights = options.local.flights;
    this.#loads = options.loads;
    this.#cycles = options.cycles;
    this.#reporter = options.reporter;
    this.#results = results;
    this.#work = work;
    this.#blocked = blocked;
  }

  run(load: Load<Caller>, ending: BypassEnding): Promise<void> {
    return this.#work.add(load.request.owner.run(() => this.#run(load, ending)));
  }

  /** Reports the error of a read, and runs the loader. */
  runAfterError(load: Load<Caller>, error: unknown): Promise<void> {
    load.request.owner.run(() => this.#reporter.readError(load.key, error));
    return this.run(load, 'unanswered');
  }

  async #run(load: Load<Caller>, ending: BypassEnding): Promise<void> {
    this.#reporter.counts.around++;
    const callers = [...load.callers];
    if (ending === 'unanswered' && !load.isUnanswered && !this.#flights.unanswered(load)) {
      // Another load of the key is already bypassing the cache, and has taken over the callers.
      for (const caller of callers) this.#cycles.rejectIfInCycle(caller);
      return;
    }
    if (load.size === 0) {
      // No caller is waiting, so a value that cannot be stored would be of no use.
      this.#results.resolve(load, ending, undefined);
      return;
    }
    const onStart = (permit: LoadPermit): void => {
      this.#cycles.setLoader(load, permit);
      this.#flights.loading(load);
    };
    let loaded: Loaded;
    this.#blocked.watch(load);
    try {
      loaded = await this.#loads.run(load, {
        mode: 'foreground',
        answer: undefined,
        lease: undefined,
        stale: undefined,
        onStart,
        onPrivate: (privacy) => this.#results.keepPrivate(load, privacy),
      });
    } catch (error) {
      const failure = this.#loads.handleFailure(load, undefined, error, 'foreground');
      this.#results.reject(load, failure.kind === 'query' ? ending : failure.kind, error);
      return;
    } finally {
      this.#blocked.unwatch(load);
    }
    this.#results.resolveWithoutFill(load, ending, loaded);
  }
}

/**
 * Reports each read to the subscribers of the tracing channel `nuthatch:read`, and to the tracer of its cache. While
 * there is neither, a read only pays for `Tracing.isOn`.
 *
 * A tracer cannot be an ordinary subscriber of the channel. It has to wrap the read, so that the loader runs in the
 * context of the read's span.
 */
import { tracingChannel } from 'node:diagnostics_channel';
import { wrapUnwatched } from '../../engines/index.js';
import { noOutcomes, OUTCOMES, type Outcome, type OutcomeListener } from './outcomes.js';

/**
 * The message that the tracing channel `nuthatch:read` publishes. All events of one call receive the same object.
 *
 * @example
 * channel('tracing:nuthatch:read:asyncEnd').subscribe((message) => {
 *   const { operation, keys, outcome } = message as TracedRead;
 *   console.log(operation, keys, outcome);
 * });
 */
export interface TracedRead {
  /** The method that was called. */
  readonly operation: 'get' | 'getMany' | 'getOrLoad' | 'getOrLoadMany' | 'getOrTicket' | 'has';
  /** The `prefix` of the cache or part on which the method was called. */
  readonly prefix: string;
  /** The `name` of the part, or `undefined` if it has none. */
  readonly part: string | undefined;
  /** The keys as they were passed to the method. */
  readonly keys: readonly (string | number)[];
  /**
   * The outcome of the call, which is known by the `asyncStart` event. For several keys, it is the outcome that comes
   * last in the list of {@link Outcome}. It is `undefined` if the call has read no key.
   */
  readonly outcome: Outcome | undefined;
  /** The number of keys that had each outcome. */
  readonly outcomes: Readonly<Record<Outcome, number>>;
  /** The result of the call, once it has resolved. */
  readonly result?: unknown;
  /** The error of the call, once it has rejected. */
  readonly error?: unknown;
}

/** Runs a read inside a span. It must call `run` synchronously, and settle as the result of `run` does. */
export type Tracer = <T>(read: TracedRead, run: () => Promise<T>) => Promise<T>;

/**
 * The key of the hidden property that holds the `Tracing` of a cache. `nuthatch/metrics` accepts a cache from another copy
 * or version of this package, whose private fields it cannot read. Therefore, neither this name nor `tracer` may change.
 */
export const TRACING = Symbol.for('nuthatch.tracing');

const channel = tracingChannel<unknown, TracedRead>('nuthatch:read');
const { start, end, asyncStart, asyncEnd, error } = channel;

export class Tracing {
  tracer: Tracer | undefined = undefined;

  /** `channel.hasSubscribers` is not used, because it requires Node.js 20.13. */
  get isOn(): boolean {
    return (
      this.tracer !== undefined ||
      start.hasSubscribers ||
      end.hasSubscribers ||
      asyncStart.hasSubscribers ||
      asyncEnd.hasSubscribers ||
      error.hasSubscribers
    );
  }

  /** Calls `run` with the listener that records the outcomes of the read. */
  trace<T>(
    call: Pick<TracedRead, 'operation' | 'prefix' | 'part' | 'keys'>,
    run: (report: OutcomeListener) => Promise<T>,
  ): Promise<T> {
    const { operation, prefix, part, keys } = call;
    const outcomes = noOutcomes();
    const read = { operation, prefix, part, keys, outcome: undefined as Outcome | undefined, outcomes };
    const report: OutcomeListener = (outcome) => {
      outcomes[outcome]++;
      read.outcome = OUTCOMES.findLast((one) => outcomes[one] > 0);
    };
    const { tracer } = this;
    return wrapUnwatched(
      () => run(report),
      async (begin) => {
        // Node.js returns the promise, although the types of Node.js 20 declare the result as void.
        const publish = (): Promise<T> => channel.tracePromise(begin, read) as unknown as Promise<T>;
        return tracer === undefined ? publish() : tracer(read, publish);
      },
    );
  }
}

export const NO_TRACING: Tracing = { tracer: undefined, isOn: false, trace: (_, run) => run(() => {}) };

import {
  ClientError,
  httpStatusOf,
  LoadShed,
  processWideSymbol,
  recognizeProcessWide,
  statusCodeOf,
} from '../../engines/index.js';

/** The maximum number of keys that the message lists. */
const MAX_NAMED = 3;

/**
 * `getOrLoadMany`, `setMany` and `deleteMany` reject with this error if some of their keys failed. All other keys were
 * processed normally.
 *
 * Its `code` is `KEYS_FAILED`, and its `cause` is the first error. `retryable` is true if all of the errors are
 * retryable. `mayHaveRun` is true if at least one of the errors has `mayHaveRun` set. If all errors have the same
 * HTTP status, this error has it too, as LOAD_FAILED does. If all failed keys were shed, this error is a `LoadShed` as well, and
 * its `code` is `LOAD_SHED`.
 *
 * @example
 * try {
 *   users = await cache.getOrLoadMany(ids, loadUsers);
 * } catch (error) {
 *   if (!(error instanceof KeysFailed)) throw error;
 *   for (const [id, cause] of error.errors) console.warn(id, cause);
 *   users = error.values;
 * }
 */
export class KeysFailed extends ClientError {
  override readonly name = 'KeysFailed';
  /** Maps each failed key to its error. A key that you passed as a number appears as a string. */
  readonly errors: ReadonlyMap<string, unknown>;
  /**
   * For `getOrLoadMany`, this array holds the values in the order of the keys, with `undefined` for each key that
   * failed. For the other methods, the array is empty.
   */
  readonly values: readonly unknown[];

  /**
   * @param errors Maps each failed key to its error.
   * @param values The values of a `getOrLoadMany` call, in the order of its keys.
   */
  constructor(errors: ReadonlyMap<string, unknown>, values: readonly unknown[] = []) {
    const keys = [...errors.keys()].slice(0, MAX_NAMED).map((key) => `'${key}'`);
    const others = errors.size > MAX_NAMED ? ` and ${errors.size - MAX_NAMED} more` : '';
    const [cause] = errors.values();
    const why = cause instanceof Error ? `: ${cause.message}` : '.';
    const all = [...errors.values()];
    const common = (statusOf: typeof httpStatusOf): number | undefined =>
      all.every((error) => statusOf(error) === statusOf(cause)) ? statusOf(cause) : undefined;
    super('KEYS_FAILED', `The call failed for ${keys.join(', ')}${others}${why}`, {
      cause,
      retryable: all.every((error) => error instanceof ClientError && error.retryable),
      mayHaveRun: all.some((error) => error instanceof ClientError && error.mayHaveRun),
      status: common(httpStatusOf),
      statusCode: common(statusCodeOf),
    });
    this.errors = errors;
    this.values = values;
  }
}

recognizeProcessWide({ KeysFailed });

/** An application that checks for overload finds it in a batch too, and one that expects KeysFailed still gets the other values. */
class KeysShed extends KeysFailed {
  override readonly code = 'LOAD_SHED';
  readonly group = (this.cause as LoadShed).group;

  static {
    Object.defineProperty(KeysShed.prototype, processWideSymbol('LoadShed'), { value: true });
  }
}

/** Returns the values of a batch of reads, unless some of its keys have failed. */
export function valuesOrThrow<T>(
  errors: ReadonlyMap<string, unknown>,
  values: T[],
  signal: AbortSignal | undefined,
): T[] {
  if (errors.size === 0) return values;
  if (signal?.aborted) throw signal.reason;
  const areShed = [...errors.values()].every((error) => error instanceof LoadShed);
  throw new (areShed ? KeysShed : KeysFailed)(errors, values);
}

/** Reads each key by itself, and reports their failures as a batch does. */
export async function valuesOfEach(
  keys: readonly string[],
  read: (key: string, at: number) => Promise<unknown>,
  signal: AbortSignal | undefined,
): Promise<unknown[]> {
  const errors = new Map<string, unknown>();
  const values = keys.map((key, at) => read(key, at).catch((error) => void errors.set(key, error)));
  return valuesOrThrow(errors, await Promise.all(values), signal);
}

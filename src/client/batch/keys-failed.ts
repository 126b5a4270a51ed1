import { ClientError } from '../errors.js';

const MAX_NAMED = 3;

/** Some keys of `getOrLoadMany`, `setMany` or `deleteMany` failed. All others were done. `cause` is the first error. */
export class KeysFailed extends ClientError {
  override readonly name = 'KeysFailed';
  /** By key. */
  readonly errors: ReadonlyMap<string, unknown>;
  /** Of `getOrLoadMany`: the values in the order of the keys, undefined where there is an error. */
  readonly values: readonly unknown[];

  constructor(errors: ReadonlyMap<string, unknown>, values: readonly unknown[] = []) {
    const keys = [...errors.keys()].slice(0, MAX_NAMED).map((key) => `'${key}'`);
    const others = errors.size > MAX_NAMED ? ` and ${errors.size - MAX_NAMED} more` : '';
    const [cause] = errors.values();
    const why = cause instanceof Error ? `: ${cause.message}` : '';
    const all = [...errors.values()];
    super('KEYS_FAILED', `${keys.join(', ')}${others} failed${why}`, {
      cause,
      retryable: all.every((error) => error instanceof ClientError && error.retryable),
      mayHaveRun: all.some((error) => error instanceof ClientError && error.mayHaveRun),
    });
    this.errors = errors;
    this.values = values;
  }
}

/**
 * Keeps track of what is wrong, and reports it. A mistake in the set-up causes a process warning, which also reaches the
 * logger. A failure that may pass is only recorded, and is reported if it lasts until the cache is no longer trusted.
 */
import { ClientError, ReplyFailure } from '../../client/index.js';
import { warnOnce } from '../../engines/index.js';
import { isSetupError, setupError } from './failures.js';

/** Table and column names could come from the application's users, so the number of reported mistakes is limited. */
const MAX_MISTAKES = 32;

/** The activities that can fail. Earlier ones explain the failures of later ones. */
const ACTIVITIES = [
  'election',
  'cache',
  'address',
  'announcement',
  'reader',
  'marks',
  'replicas',
  'held',
  'former',
] as const;
export type Activity = (typeof ACTIVITIES)[number];

export class Problems {
  /** Called after each failure. */
  onFailure: (error: Error) => void = () => {};
  readonly #failures = new Map<Activity, Error>();
  readonly #mistakes = new Set<string>();
  readonly #brokenPromises = new Set<string>();

  /** The most important of the current failures. */
  get failure(): Error | undefined {
    return this.#failuresInOrder()[0];
  }

  get hasRoomForMistakes(): boolean {
    return this.#mistakes.size < MAX_MISTAKES;
  }

  list(): string[] {
    return [
      ...new Set([
        ...this.#brokenPromises,
        ...this.#failuresInOrder().map(({ message }) => message),
        ...this.#mistakes,
      ]),
    ];
  }

  fail(activity: Activity, cause: unknown): void {
    const error = classified(cause);
    this.#failures.set(activity, error);
    if (isSetupError(error))
      warnOnce({ code: 'POSTGRES_SETUP', kind: error.message, message: error.message });
    this.onFailure(error);
  }

  clear(activity: Activity): void {
    this.#failures.delete(activity);
  }

  /** Reports a set-up under which everything works, but the guarantees do not hold. It makes no call fail. */
  setBrokenPromise(message: string, isBroken: boolean): void {
    if (!isBroken) return void this.#brokenPromises.delete(message);
    this.#brokenPromises.add(message);
    warnOnce({ code: 'POSTGRES_SETUP', kind: message, message });
  }

  addMistake(message: string): void {
    if (!this.hasRoomForMistakes) return;
    this.#mistakes.add(message);
    warnOnce({ code: 'POSTGRES_SETUP', kind: message, message });
  }

  /** Call this when the catalog has changed. A mistake that remains is added again by the next load that runs into it. */
  clearMistakes(): void {
    this.#mistakes.clear();
  }

  #failuresInOrder(): Error[] {
    const failures = ACTIVITIES.flatMap((activity) => this.#failures.get(activity) ?? []);
    return [...failures.filter(isSetupError), ...failures.filter((error) => !isSetupError(error))];
  }
}

/** Only an operator can help if the cache denies a request, does not support tags, or has an unsuitable serializer. */
function classified(cause: unknown): Error {
  if (!(cause instanceof ClientError)) return cause instanceof Error ? cause : new Error(String(cause));
  const isDenied = cause instanceof ReplyFailure && cause.replyCode === 'NOPERM';
  if (!isDenied && cause.code !== 'UNSUPPORTED_SERVER' && cause.code !== 'VALUE') return cause;
  return setupError(
    `followPostgres must be able to store strings and delete tags in the cache. ${cause.message}`,
    cause,
  );
}

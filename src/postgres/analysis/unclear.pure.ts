/** The ways in which the analysis gives up. The value of such a query is cached for a second at most. */

export interface Unclear {
  readonly kind: 'unclear';
  /** Complete sentences that include the remedy. */
  readonly reason: string;
  /** True if the cause is an unexpected answer of PostgreSQL, and not the query. */
  readonly isMalformed?: true;
}

export const OR_DECLARE = 'or run the query on a pool that is not tracked and pass dependsOn.';

/** It ends the analysis from any depth. Its message is the reason. */
export class UnclearError extends Error {}

export function tooComplex(): UnclearError {
  return new UnclearError(
    `The query is too large or too deeply nested to be analyzed. Split it, pass long lists as in = ANY($1), ${OR_DECLARE}`,
  );
}

/** Any other error means that PostgreSQL's answer does not have the expected form. */
export function unclearFrom(error: unknown): Unclear {
  // The message is copied, because a slice of the tree would keep the whole tree in memory.
  const message = [...(error as Error).message].join('');
  if (error instanceof UnclearError) return { kind: 'unclear', reason: message };
  const reason = `The query is described by PostgreSQL in an unknown form (${message}). Update Nuthatch, ${OR_DECLARE}`;
  return { kind: 'unclear', reason, isMalformed: true };
}

/** This many steps block the event loop for some tens of milliseconds. */
const MAX_STEPS = 300_000;

/** Bounds the work that does not grow linearly with the tree, such as that for CTEs that refer to each other repeatedly. */
export class Budget {
  #left = MAX_STEPS;

  spend(steps = 1): void {
    this.#left -= steps;
    if (this.#left < 0) throw tooComplex();
  }
}

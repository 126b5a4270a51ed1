import { formatPath } from './value-path.js';

/** Says what is wrong with a value and where, but never quotes the value, so that it can be logged. */
export class ValueProblem extends TypeError {}

/** Thrown for a part of a value that could not be restored. Each enclosing array or object adds its step to `path`. */
export class Unstorable extends Error {
  readonly path: (string | number)[] = [];
  readonly #remedy: string;

  /** @param what Describes the part, such as 'a function'. */
  constructor(what: string, remedy: string) {
    super(what);
    this.#remedy = remedy;
  }

  toTypeError(): TypeError {
    const part = this.path.length === 0 ? 'The value' : `The value at the path ${formatPath(this.path)}`;
    return new ValueProblem(`${part} is ${this.message}, which cannot be stored. ${this.#remedy}`);
  }
}

/** Adds a step to the path of an `Unstorable`, and returns the error. */
export function within(error: unknown, step: string | number): unknown {
  if (error instanceof Unstorable) error.path.unshift(step);
  return error;
}

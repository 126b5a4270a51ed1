/**
 * Checks values against the `schema` of a part. A schema only accepts or rejects a value. Its output is ignored,
 * because a transformation would otherwise be applied again whenever the application stores a value that it has read.
 */
import { isThenable } from '../../engines/index.js';
import { checksValues, versionOf } from './part-versions.js';
import { ValueProblem } from './unstorable.js';

/**
 * A schema from any library that implements [Standard Schema](https://standardschema.dev), such as Zod, Valibot or
 * ArkType. This interface lists only the members that Nuthatch uses.
 *
 * @typeParam T The type of the values that the schema accepts.
 */
export interface Schema<T = unknown> {
  /** The properties that Standard Schema defines. */
  readonly '~standard': {
    readonly validate: (value: unknown) => object;
    readonly types?: { readonly input: T } | undefined;
  };
}

interface Issue {
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

export function isSchema(given: unknown): given is Schema {
  return typeof (given as Partial<Schema> | null | undefined)?.['~standard']?.validate === 'function';
}

/** Returns true if the value is of the part's version, and its schema accepts it. "Not found" fits every part. */
export function fits(
  schema: Schema | undefined,
  stored: { readonly value: unknown; readonly version?: string | undefined } | undefined,
): boolean {
  if (stored?.value === undefined) return true;
  return (
    stored.version === versionOf(schema) &&
    (!checksValues(schema) || mismatchOf(schema, stored.value) === undefined)
  );
}

/**
 * Returns the reason why a schema rejects a value, or undefined if it accepts the value. Some libraries quote the value
 * in their messages, which would then reach logs and traces. Those messages are therefore only attached to the error.
 */
export function mismatchOf(schema: Schema, value: unknown): Error | undefined {
  if (value === undefined) return undefined;
  try {
    const result: { readonly issues?: readonly Issue[] } = schema['~standard'].validate(value);
    if (isThenable(result)) {
      result.then(undefined, () => {});
      // Zod also returns a promise if a synchronous refinement or transformation throws.
      return new ValueProblem('It returned a promise. A schema must be synchronous, and must not throw.');
    }
    const { issues } = result;
    return issues ? Object.assign(new ValueProblem(describe(issues[0])), { issues }) : undefined;
  } catch (error) {
    return new ValueProblem('It threw an error.', { cause: error });
  }
}

function describe(issue: Issue | undefined): string {
  const keys = Array.from(issue?.path ?? [], (step) => String(typeof step === 'object' ? step.key : step));
  const place = keys.length === 0 ? 'the value itself' : `the property ${keys.join('.')}`;
  return `Its first issue concerns ${place}, and error.cause.issues has the details.`;
}

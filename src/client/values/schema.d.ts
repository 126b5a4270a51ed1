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
        readonly types?: {
            readonly input: T;
        } | undefined;
    };
}
export declare function isSchema(given: unknown): given is Schema;
/** Returns true if there is no schema, or if it accepts the value. "Not found" satisfies every schema. */
export declare function fits(schema: Schema | undefined, value: unknown): boolean;
/**
 * Returns the reason why a schema rejects a value, or undefined if it accepts the value. Some libraries quote the value
 * in their messages, which would then reach logs and traces. Those messages are therefore only attached to the error.
 */
export declare function mismatchOf(schema: Schema, value: unknown): Error | undefined;

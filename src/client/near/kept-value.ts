/**
 * The form in which the near cache keeps a value, so that one reader cannot change what the others see:
 *
 *   by default        Each reader gets a clone, unless the value is a primitive. The values of the built-in serializers are
 *                     cloned directly (values/json-template.ts), and other values are decoded again.
 *   { copy: false }   All readers share one frozen value, in a promise that is already resolved. A value that cannot be
 *                     frozen is still cloned.
 */
import { noScope, type Serializer, type UsedKey } from '../../engines/index.js';
import { Freezer } from '../values/freezer.pure.js';
import { classIdsIn } from '../values/marks.js';
import type { ReadValue } from '../values/read-value.pure.js';
import type { Schema } from '../values/schema.js';
import { isBuiltIn, isPlainJson } from '../values/stored-value.js';
import type { NearFacts } from './near-facts.js';
import type { Source } from './sources.js';
import { isObject, type ValueTemplate, valueTemplateOf } from './value-template.js';

/** The size limit for a template, as a fraction of `maxBytes`. A larger one might not fit, so the value is kept in serialized form. */
const MAX_CLONED_SHARE = 1 / 16;
/** The memory overhead of a `KeptValue`. */
const KEPT_BYTES = 96;

/** Readers get clones of the template if there is one, and otherwise share the value. */
export interface SharedValue {
  readonly template: ValueTemplate | undefined;
  readonly value: unknown;
  /** The size on the heap. */
  readonly bytes: number;
}

export class KeptValue {
  hits = 0;
  readonly source: Source;
  readonly schema: Schema | undefined;
  readonly tags: readonly string[] | undefined;
  readonly refreshes: NearFacts['refreshes'];
  readonly #template: ValueTemplate | undefined;
  readonly #value: unknown;
  readonly #promise: Promise<unknown> | undefined;
  #reportedHits = 0;

  constructor({ template, value }: SharedValue, source: Source, facts: NearFacts) {
    this.source = source;
    this.schema = facts.schema;
    this.tags = facts.tags;
    this.refreshes = facts.refreshes;
    this.#template = template;
    this.#value = value;
    this.#promise =
      template === undefined ? noScope.runInAsyncScope(() => Promise.resolve(value)) : undefined;
  }

  forReader(): unknown {
    return this.#template === undefined ? this.#value : this.#template.copy();
  }

  promiseForReader(): Promise<unknown> {
    return this.#promise ?? Promise.resolve(this.forReader());
  }

  takeUse(key: string): UsedKey {
    const hits = this.hits - this.#reportedHits;
    this.#reportedHits = this.hits;
    return { key, tags: this.tags, hits };
  }
}

export class ValueSharer {
  readonly #serializer: Serializer;
  readonly #copies: boolean;
  readonly #maxTemplateBytes: number;
  readonly #freezer = new Freezer();

  constructor(serializer: Serializer, copies: boolean, maxBytes: number) {
    this.#serializer = serializer;
    this.#copies = copies;
    this.#maxTemplateBytes = maxBytes * MAX_CLONED_SHARE;
  }

  /** Prepares a value for sharing, and measures it. Returns undefined if it can be neither frozen nor cloned. */
  share(read: ReadValue): SharedValue | undefined {
    const { value, data } = read;
    if (value === undefined) return { template: undefined, value, bytes: KEPT_BYTES };
    const frozen = this.#copies && isObject(value) ? undefined : this.#freeze(read);
    if (frozen !== undefined) return frozen;
    const template = valueTemplateOf(value as object, data, this.#serializer, this.#maxTemplateBytes);
    return template && { template, value: undefined, bytes: KEPT_BYTES + template.bytes };
  }

  /** Returns undefined if readers cannot share the value. */
  #freeze(read: ReadValue): SharedValue | undefined {
    const { value, data } = read;
    const isJson = isPlainJson(this.#serializer, data);
    // The methods of an instance may write to it, for example to remember the result of a getter.
    if (!isJson && isBuiltIn(this.#serializer) && classIdsIn(data as string).length > 0) return undefined;
    const { isImmutable, bytes } = isJson ? this.#freezer.freezeJson(value) : this.#freezer.freezeDeep(value);
    read.isFrozen = isImmutable;
    return isImmutable ? { template: undefined, value, bytes: KEPT_BYTES + bytes } : undefined;
  }
}

/**
 * A mutant removes one rule, to prove that the tests notice when that rule is missing. Each rule is a method of its
 * own, which the mutant overrides in a subclass. While `withMutants` runs a function, it copies the methods of that
 * subclass into the base class. `super` still calls the original methods.
 *
 *   'no-gate': mutant('a voter accepts only what its grants allow', always(Acceptor, 'mayAccept', true))
 *   withMutants([registerMutants['no-gate']], () => runSeed(1))
 *
 * This way the product needs no switches for tests.
 */
import { assert } from '#layers/base';

interface AnyClass {
  readonly prototype: object;
}

export interface Mutant {
  /** The rule that is left out. */
  readonly rule: string;
  readonly classes: readonly AnyClass[];
}

export type Mutants = Readonly<Record<string, Mutant>>;

export function mutant(rule: string, ...classes: readonly AnyClass[]): Mutant {
  return { rule, classes };
}

/** Returns a subclass in which the named method or getter always returns `value`. */
export function always(base: AnyClass, name: string, value: unknown): AnyClass {
  const original = Object.getOwnPropertyDescriptor(base.prototype, name);
  assert(original !== undefined, `a mutant overrides a method: ${name}`);
  const replaced = original.get === undefined ? { value: () => value } : { get: () => value };
  return { prototype: Object.create(base.prototype, { [name]: { ...original, ...replaced } }) as object };
}

/** Calls `run` with the mutants installed. It must be synchronous, because the mutants affect the whole process. */
export function withMutants<T>(mutants: Iterable<Mutant>, run: () => T): T {
  const restores: (() => void)[] = [];
  try {
    for (const { classes } of mutants) for (const one of classes) restores.push(install(one));
    return run();
  } finally {
    for (const restore of restores.reverse()) restore();
  }
}

/** Copies the methods of a subclass into its base class. Returns a function that restores the originals. */
function install({ prototype }: AnyClass): () => void {
  const base: object = Object.getPrototypeOf(prototype);
  const { constructor: _, ...methods }: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(prototype);
  const originals: PropertyDescriptorMap = {};
  for (const name of Object.keys(methods)) {
    const original = Object.getOwnPropertyDescriptor(base, name);
    assert(original !== undefined, `a mutant overrides a method: ${name}`);
    originals[name] = original;
  }
  Object.defineProperties(base, methods);
  // `super` looks methods up in this object, so it finds the originals.
  Object.setPrototypeOf(prototype, Object.create(base, originals) as object);
  return () => {
    Object.defineProperties(base, originals);
    Object.setPrototypeOf(prototype, base);
  };
}

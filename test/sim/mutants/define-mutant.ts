/**
 * A mutant leaves out a rule, to prove that the tests notice it. Each rule is a method of its own. The mutant overrides it in a subclass,
 * whose methods `withMutants` puts into the base class while something runs; `super` calls the original ones:
 *
 *   'no-gate': mutant('a voter accepts only what its grants allow', always(Acceptor, 'mayAccept', true))
 *   withMutants([registerMutants['no-gate']], () => runSeed(1))
 *
 * So the product has no switches for tests. This folder is not published.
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

/** A class whose method or getter always returns this. */
export function always(base: AnyClass, name: string, value: unknown): AnyClass {
  const original = Object.getOwnPropertyDescriptor(base.prototype, name);
  assert(original !== undefined, `a mutant overrides a method: ${name}`);
  const replaced = original.get === undefined ? { value: () => value } : { get: () => value };
  return { prototype: Object.create(base.prototype, { [name]: { ...original, ...replaced } }) as object };
}

/** Runs this without the rules. It must not return a promise: others would run without them, too. */
export function withMutants<T>(mutants: Iterable<Mutant>, run: () => T): T {
  const restores: (() => void)[] = [];
  try {
    for (const { classes } of mutants) for (const one of classes) restores.push(install(one));
    return run();
  } finally {
    for (const restore of restores.reverse()) restore();
  }
}

/** Returns what undoes it. */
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
  // `super` looks here.
  Object.setPrototypeOf(prototype, Object.create(base, originals) as object);
  return () => {
    Object.defineProperties(base, originals);
    Object.setPrototypeOf(prototype, base);
  };
}

/**
 * Lets several instances of the library in one process work as one. Next.js bundles the library once for pages and once for
 * route handlers, and a hot reload may evaluate it again. The application keeps caches and pools on `globalThis`, so the objects
 * of one instance meet the code of another.
 *
 * Only instances of the same version share anything, because the shared objects are internal. An instance cannot access the
 * private fields of another's objects, so it has to call their methods.
 */
import { LIBRARY_VERSION } from './connection/library-version.js';

/** Raise this if you change the shape of shared state, because several builds have the same version. */
const REVISION = 5;

/** Returns a symbol that is the same in all instances. */
export function processWideSymbol(name: string): symbol {
  return Symbol.for(`nuthatch@${LIBRARY_VERSION}+${REVISION}.${name}`);
}

/**
 * After a test file, Jest makes the properties of every global object unusable, although a loader may still be running. It does
 * not touch the entries of a Map.
 */
const states = ((globalThis as Record<symbol, Map<string, unknown> | undefined>)[
  processWideSymbol('states')
] ??= new Map());

/** Returns the state that has this name. Only the first instance creates it. */
export function processWide<T>(name: string, create: () => T): T {
  if (!states.has(name)) states.set(name, create());
  return states.get(name) as T;
}

/** Makes `instanceof` true for the objects of these classes from all instances. The keys name them, because minifiers rename classes. */
export function recognizeProcessWide(classes: Record<string, { readonly prototype: object }>): void {
  for (const [name, type] of Object.entries(classes)) {
    const brand = processWideSymbol(name);
    Object.defineProperty(type.prototype, brand, { value: true });
    Object.defineProperty(type, Symbol.hasInstance, {
      value(this: unknown, given: unknown): boolean {
        // Subclasses inherit this method, but must not accept every object of their base class.
        if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, given);
        return typeof given === 'object' && given !== null && brand in (Object.getPrototypeOf(given) ?? {});
      },
    });
  }
}

/** A mutant disables one rule by overriding the method that applies it. */

/** Applies the mutant to the whole process, and returns a function that undoes it. */
export type Mutant = () => () => void;

export function override<T, K extends keyof T>(
  { prototype }: { prototype: T },
  name: K,
  replace: (original: T[K]) => T[K],
): Mutant {
  return () => {
    const original = prototype[name];
    prototype[name] = replace(original);
    return () => {
      prototype[name] = original;
    };
  };
}

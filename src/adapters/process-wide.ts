/** Returns state that all instances of the library in this process share. Next.js and hot reloads evaluate it several times. */
export function processWide<T>(name: string, create: () => T): T {
  return ((globalThis as Record<symbol, T | undefined>)[Symbol.for(`nuthatch.${name}`)] ??= create());
}

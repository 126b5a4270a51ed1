/** Long tests have two sizes: the usual one, and the full one of `npm run test:long -- --all`. */

/** The test runner sets this variable. */
export const isFullRun = process.env['TEST_SIZE'] === 'full';

/** Picks a number of seeds, a duration or a list of variants for this run. */
export function sized<T>(sizes: { readonly usual: T; readonly full: T }): T {
  return isFullRun ? sizes.full : sizes.usual;
}

/**
 * Returns the options that skip a test or a suite if there is a reason. Unlike with `test.skipIf`, the reason is printed at
 * the end of the run, so it should say what is missing and how to get it.
 *
 * @example
 * test('a value expires', skipFor(missingRedis()), async () => {});
 */
export function skipFor(reason: string | false | undefined): { skip?: boolean; meta?: object } {
  return reason ? { skip: true, meta: { skipReason: reason } } : {};
}

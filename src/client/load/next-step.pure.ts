/**
 * Decides what `getOrLoad` does when the server has no fresh value.
 *
 *   load          Run the loader while the callers wait.
 *   refresh       Return the stale value, and run the loader in the background.
 *   serve stale   Return the stale value, and leave the load to another process.
 *   wait          Wait for another process, or for room for a load lease, and then ask again.
 *   bypass        Run the loader without storing its result.
 */

export type Step = 'load' | 'refresh' | 'serve stale' | 'wait' | 'bypass';

export interface MissFacts {
  /** True if it is this read's turn to load. */
  readonly isGranted: boolean;
  /** True if there is a stale value that the read may return at once. */
  readonly mayServeNow: boolean;
  /** True until the read has waited too long, or for too many loads. */
  readonly mayWait: boolean;
  /** True if there is a stale value that the read may return when it cannot get a fresh one. */
  readonly mayFallBack: boolean;
}

export function nextStep({ isGranted, mayServeNow, mayWait, mayFallBack }: MissFacts): Step {
  if (isGranted) return mayServeNow ? 'refresh' : 'load';
  if (mayServeNow) return 'serve stale';
  if (mayWait) return 'wait';
  return mayFallBack ? 'serve stale' : 'bypass';
}

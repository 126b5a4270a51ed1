/** An EngineListener that records its calls as strings. The frequent calls of `onTrusted` go to a separate list. */

import type { EngineListener } from './engine.js';
import { silentListener } from './engine.js';

export function recordingListener(told: string[], sinceMs: number[] = []): EngineListener {
  return {
    ...silentListener,
    onLoadFinished: (key) => told.push(`woken ${key}`),
    onInvalidated: (key, node) => told.push(`invalidated ${key} of ${node}`),
    onUntrusted: (node) => told.push(`untrusted ${node}`),
    onTrusted: (since) => sinceMs.push(since),
    onSlowRead: () => told.push('slow read'),
    stamp: () => told.push('stamp'),
    onReachability: (problem, node) =>
      told.push(`${problem === undefined ? 'reachable' : 'unreachable'} ${node}`),
  };
}

/** An EngineListener that records its calls as text in `told`, except for the frequent ones of `sound`. */
import type { EngineListener } from './engine.js';

export function notingHost(told: string[], sinceMs: number[] = []): EngineListener {
  return {
    onLoadFinished: (key) => told.push(`woken ${key}`),
    onInvalidated: (key, node) => told.push(`invalidated ${key} of ${node}`),
    onUntrusted: (node) => told.push(`unsound ${node}`),
    onTrusted: (since) => sinceMs.push(since),
    drawTicket: () => told.push('ticket'),
    onReachability: (problem, node) =>
      told.push(`${problem === undefined ? 'reachable' : 'unreachable'} ${node}`),
  };
}

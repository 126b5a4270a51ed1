/** An EngineHost that records its calls as text in `told`, except for the frequent ones of `sound`. */
import type { EngineHost } from './engine.js';

export function notingHost(told: string[], sinceMs: number[] = []): EngineHost {
  return {
    woken: (key) => told.push(`woken ${key}`),
    invalidated: (key, node) => told.push(`invalidated ${key} of ${node}`),
    unsound: (node) => told.push(`unsound ${node}`),
    sound: (since) => sinceMs.push(since),
    drawTicket: () => told.push('ticket'),
    reachable: (problem, node) => told.push(`${problem === undefined ? 'reachable' : 'unreachable'} ${node}`),
  };
}

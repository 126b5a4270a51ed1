/** Lets the tests of the adapters replace components that adapter-api.ts does not expose. */
import type { Engine } from '../engines/index.js';
import { type Cache, internalsOf } from './cache.js';

export function engineOf(cache: Cache): Engine {
  return internalsOf(cache).core.source.engine;
}

/** Appends the messages that adapters log to `lines`, without any rate limit. */
export function captureLog(cache: Cache, lines: string[]): void {
  const add = (_topic: string, level: string, text: string): number => lines.push(`${level}: ${text}`);
  Object.assign(internalsOf(cache).core, { log: { add, close() {} } });
}

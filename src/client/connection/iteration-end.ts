/**
 * Runs the writes that wait for the end of the event loop iteration. If the process exits or crashes before that, they run
 * on its `exit` event, so that a delete which nobody has awaited still reaches the server.
 */
import { realNextTick, realSetImmediate } from '../time/time-source.js';

/**
 * If the mock timers of `node:test` were enabled before this module was loaded, the real `setImmediate` is out of reach.
 * Writes then wait only for the end of the tick.
 */
const schedule = realSetImmediate.name === 'setImmediate' ? realSetImmediate : realNextTick;

let waiting: (() => void)[] = [];
let isListening = false;

export function atIterationEnd(write: () => void): void {
  if (!isListening) process.on('exit', writeAll);
  isListening = true;
  if (waiting.push(write) === 1) schedule(writeAll);
}

function writeAll(): void {
  const writes = waiting;
  waiting = [];
  for (const write of writes) write();
}

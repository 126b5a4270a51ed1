/**
 * Sends the commands that are still waiting when the process exits or crashes, so that an invalidation which nobody has
 * awaited reaches the server. No promise or timer runs after the `exit` event, so this takes two synchronous steps:
 *
 * 1. Everything that holds invalidations back passes them to the layer below it. That layer may hold them back again, as the
 *    driver of a shard does with the tags of a cluster. It then gets its turn later in the same step.
 * 2. The connections write their commands. This comes last, because a TLS socket can take only one write.
 */
const senders = new Set<() => void>();
const writers = new Set<() => void>();
let hasExitBegun = false;

/** Calls `send` in the first step, unless it has been passed to `cancelOnExit`. */
export function sendOnExit(send: () => void): void {
  add(senders, send);
}

/** Calls `write` in the second step, unless it has been passed to `cancelOnExit`. */
export function writeOnExit(write: () => void): void {
  add(writers, write);
}

export function cancelOnExit(callback: () => void): void {
  const wasAdded = senders.delete(callback) || writers.delete(callback);
  // Test runners load a module many times, and Node.js would warn of the listeners that are left behind.
  if (wasAdded && senders.size + writers.size === 0) process.off('exit', onExit);
}

/** Returns true if an invalidation may still have to be written when the process exits. */
export function hasWorkOnExit(): boolean {
  return senders.size > 0;
}

/** Returns true during the `exit` event. No reply arrives any more, so a command must not wait for one. */
export function isExiting(): boolean {
  return hasExitBegun;
}

function add(step: Set<() => void>, callback: () => void): void {
  if (senders.size + writers.size === 0) process.on('exit', onExit);
  step.add(callback);
}

function onExit(): void {
  hasExitBegun = true;
  // The loop also visits the functions that are added while it runs.
  for (const send of senders) send();
  for (const write of writers) write();
  // An application may emit the event itself, and keep running.
  hasExitBegun = false;
}

/**
 * Frees received bytes at once. V8 starts a full garbage collection whenever buffers have grown by 64 MB, so leaving the
 * data of a full sync to it would cost many collections.
 *
 * Node.js 20 has no `ArrayBuffer.prototype.transfer`, but it frees a buffer that is transferred to a closed port.
 */
import { MessageChannel, type MessagePort } from 'node:worker_threads';

/** For smaller buffers, the transfer would cost more than it saves. */
const FREED_FROM_BYTES = 32 * 1024;

let closedPort: MessagePort | undefined;

/** Nothing may read the arrays afterwards. One that is only a part of its buffer is left to the garbage collector. */
export function freeBuffers(arrays: readonly Uint8Array[]): void {
  const freed = arrays.filter(
    ({ length, buffer }) => length >= FREED_FROM_BYTES && length === buffer.byteLength,
  );
  if (freed.length === 0) return;
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  closedPort.postMessage(
    undefined,
    freed.map(({ buffer }) => buffer as ArrayBuffer),
  );
}

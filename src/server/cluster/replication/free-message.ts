/**
 * Frees the memory of a received message at once. V8 starts a full garbage collection whenever buffers have grown by
 * 64 MB, so leaving the messages of a full sync to it would take a tenth of the CPU time of that sync.
 *
 * Node.js 20 has no `ArrayBuffer.prototype.transfer`, but it frees a buffer that is transferred to a closed port.
 */
import { MessageChannel, type MessagePort } from 'node:worker_threads';

/** For smaller messages, the transfer would cost more than it saves. */
const FREED_FROM_BYTES = 32 * 1024;

let closedPort: MessagePort | undefined;

/** The message must have a buffer of its own, and nothing may read that buffer afterwards. */
export function freeMessage({ buffer }: Uint8Array<ArrayBuffer>): void {
  if (buffer.byteLength < FREED_FROM_BYTES) return;
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  closedPort.postMessage(undefined, [buffer]);
}

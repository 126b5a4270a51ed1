/**
 * Connections that still deliver their last replies. The kernel resets a connection that is closed with unread input,
 * and loses these replies. So the input is read and dropped until the client ends its side, or is silent for QUIET_MS:
 * pools of many clients notice the end of an idle connection only at its next use.
 */
import type { Socket } from 'node:net';

/** Longer than a round trip over any usual distance. */
const QUIET_MS = 250;

export class Lingering {
  readonly #sockets = new Map<Socket, { bytesRead: number; quietSinceMs: number }>();

  get size(): number {
    return this.#sockets.size;
  }

  /** All other output must have been given to the kernel. `lastBytes` are sent after it. */
  add(socket: Socket, nowMs: number, lastBytes = ''): void {
    if (socket.destroyed) return;
    this.#sockets.set(socket, { bytesRead: socket.bytesRead, quietSinceMs: nowMs });
    socket.once('close', () => this.#sockets.delete(socket));
    if (lastBytes !== '' && socket.writable) socket.write(lastBytes);
    socket.end();
    socket.resume();
  }

  closeQuiet(nowMs: number): void {
    for (const [socket, state] of this.#sockets) {
      const { bytesRead } = socket;
      if (bytesRead !== state.bytesRead) Object.assign(state, { bytesRead, quietSinceMs: nowMs });
      else if (nowMs - state.quietSinceMs >= QUIET_MS) socket.destroy();
    }
  }

  closeAll(): void {
    for (const socket of this.#sockets.keys()) socket.destroy();
  }
}

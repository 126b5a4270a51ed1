/**
 * A raw connection that sends bytes and receives RESP frames. It does not negotiate a protocol version and does not
 * reconnect, because its tests check exactly what a server sends, even if that is malformed.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { decode, encodeRequest, FrameScanner, type Plain, plain, show } from './frames.js';

/** A reply counts as missing after this time, which is far longer than a working server needs. */
export const replyTimeoutMs = 60_000;

export class RawConnection {
  readonly socket: Socket;
  /** True once the connection has been closed or reset. */
  closed = false;
  /** The total number of bytes received. */
  receivedBytes = 0;

  readonly #scanner = new FrameScanner();
  readonly #frames: Buffer[] = [];
  #waiter: (() => void) | undefined;
  #broken: Error | undefined;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.receivedBytes += chunk.length;
      try {
        this.#frames.push(...this.#scanner.feed(chunk));
      } catch (error) {
        this.#broken = error as Error;
      }
      this.#wake();
    });
    socket.on('close', () => {
      this.closed = true;
      this.#wake();
    });
    // A reset is treated like a normal close, and every error is followed by a 'close' event.
    socket.on('error', () => {});
  }

  /** Rejects if connecting takes longer than `timeoutMs`. By default, only the operating system's timeout applies. */
  static async open(port: number, host = '127.0.0.1', timeoutMs?: number): Promise<RawConnection> {
    const socket = connect({ port, host, noDelay: true });
    const late = () =>
      socket.destroy(new Error(`Could not connect to ${host}:${port} within ${timeoutMs} ms.`));
    const timer = timeoutMs === undefined ? undefined : setTimeout(late, timeoutMs);
    try {
      await once(socket, 'connect');
    } finally {
      clearTimeout(timer);
    }
    return new RawConnection(socket);
  }

  /** Sends bytes unchanged. In a string, each character is a byte. */
  send(bytes: string | Buffer): void {
    if (!this.socket.writable) return;
    this.socket.write(typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes);
  }

  /** Sends one request. */
  request(...args: (string | Buffer)[]): void {
    this.send(encodeRequest(args));
  }

  /** Returns the next frame as bytes, or undefined if the server closes the connection. Rejects after the timeout. */
  async frame(timeoutMs = replyTimeoutMs): Promise<Buffer | undefined> {
    const until = performance.now() + timeoutMs;
    for (;;) {
      const frame = this.#frames.shift();
      if (frame) return frame;
      if (this.#broken) throw this.#broken;
      if (this.closed) return undefined;
      await this.#wait(until, 'a reply');
    }
  }

  /** Sends a request and returns the values of its reply. An error reply is returned as the string `-ERR ...`. */
  async call(...args: (string | Buffer)[]): Promise<Plain> {
    this.request(...args);
    const frame = await this.frame();
    if (!frame)
      throw new Error(`The server closed the connection before it replied to ${show(args.join(' '))}.`);
    const reply = decode(frame);
    return reply.type === '-' ? `-${reply.value}` : plain(reply);
  }

  /** Waits until the server closes the connection, and returns all unread bytes. */
  async untilClosed(timeoutMs = replyTimeoutMs): Promise<Buffer> {
    const until = performance.now() + timeoutMs;
    while (!this.closed) await this.#wait(until, 'the end of the connection');
    return Buffer.concat([...this.#frames.splice(0), this.#scanner.rest]);
  }

  /** The number of frames that have been received but not yet read. */
  get unread(): number {
    return this.#frames.length;
  }

  /** The bytes that have been received of an incomplete frame. */
  get rest(): Buffer {
    return this.#scanner.rest;
  }

  close(): void {
    this.socket.destroy();
  }

  /** Resets the connection, which drops unsent bytes. */
  reset(): void {
    this.socket.resetAndDestroy();
  }

  async #wait(until: number, what: string): Promise<void> {
    const left = until - performance.now();
    if (left <= 0)
      throw new Error(`Timed out waiting for ${what}. Received so far: ${show(this.#scanner.rest)}`);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, left);
      this.#waiter = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    this.#waiter = undefined;
  }

  #wake(): void {
    this.#waiter?.();
  }
}

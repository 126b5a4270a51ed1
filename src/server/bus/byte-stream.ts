/**
 * A connection to another node as a stream in both directions. Data arrives whole and in order, or the stream fails. A
 * slow reader slows the writer down, through TCP.
 */
import { Duplex } from 'node:stream';
import { BusError } from './bus-error.js';
import type { Channel } from './channel.js';
import { type Frame, FrameType } from './frame.js';

/**
 * Longer writes are split, which bounds what the reader must buffer. Slices and batches end a little beyond 512 KiB and
 * 1 MiB, so with 256 KiB each of them would need another frame for its last few bytes.
 */
export const MAX_CHUNK_BYTES = 288 * 1024;

/** The event that asks the node that has opened a stream to end it and open another, because its settings have changed. */
export const OUTDATED = 'outdated';

export class ByteStream extends Duplex {
  readonly #channel: Channel;
  #resume: (() => void) | undefined;
  #inputEnded = false;
  #hasFinished = false;

  constructor(channel: Channel) {
    super({ allowHalfOpen: true });
    this.#channel = channel;
    // It may fail before its user can add a listener. The error stays in `errored`, and 'close' follows.
    this.on('error', () => {});
    channel.offerBulk();
  }

  override _read(): void {
    this.#channel.resume();
  }

  override _write(chunk: Buffer, _: BufferEncoding, done: (error?: Error) => void): void {
    if (!this.#channel.isOpen) {
      done(new BusError('lost'));
      return;
    }
    for (let at = 0; at < chunk.length; at += MAX_CHUNK_BYTES) {
      this.#channel.sendBytes(chunk.subarray(at, at + MAX_CHUNK_BYTES));
    }
    if (this.#channel.hasRoom) done();
    else this.#resume = done;
  }

  override _final(done: (error?: Error) => void): void {
    if (this.#channel.isOpen) this.#channel.send(FrameType.END, Buffer.alloc(0));
    this.#hasFinished = true;
    this.#leave();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#inputEnded || !this.#hasFinished) this.#channel.close(new BusError('lost'));
    done(error);
  }

  frame({ type, parts }: Frame): void {
    if (type === FrameType.END) {
      this.#inputEnded = true;
      this.push(null);
      this.#leave();
    } else if ((type === FrameType.BYTES || type === FrameType.BULK) && !this.#inputEnded) {
      for (const part of parts) if (!this.push(part)) this.#channel.pause();
    } else this.#channel.close(new BusError('garbage', `a frame of type ${type} in a stream`));
  }

  drained(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }

  lost(why: BusError): void {
    if (!this.#inputEnded || !this.#hasFinished) this.destroy(why);
  }

  /** Both directions are complete. */
  #leave(): void {
    if (this.#inputEnded && this.#hasFinished) this.#channel.end();
  }
}

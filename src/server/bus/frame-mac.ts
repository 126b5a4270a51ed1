/**
 * Authenticates frames by HMAC-SHA256 of a frame number and the content. Both sides count the number, so a frame that
 * was changed, repeated, omitted or moved has a wrong tag.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { BusError } from './bus-error.js';
import { type Frame, frameOf, TAG_BYTES } from './frame.js';

/** The length is not authenticated: a wrong one moves the tag. */
const LENGTH_BYTES = 4;

export class FrameMac {
  readonly #key: Buffer;
  #number = 0n;

  constructor(key: Buffer) {
    this.#key = key;
  }

  /** A frame with its tag, written to `buffer` if it fits. */
  frame(type: number, body: Uint8Array, buffer?: Buffer): Buffer {
    const bytes = frameOf(type, body, TAG_BYTES, buffer);
    const end = bytes.length - TAG_BYTES;
    bytes.set(this.#next(bytes.subarray(LENGTH_BYTES, end)), end);
    return bytes;
  }

  /** Verifies and removes the tag. Throws BusError. */
  open({ type, body, authenticated }: Frame & { readonly authenticated: Buffer }): Frame {
    const end = authenticated.length - TAG_BYTES;
    if (body.length < TAG_BYTES) throw new BusError('tampered');
    if (!timingSafeEqual(this.#next(authenticated.subarray(0, end)), authenticated.subarray(end)))
      throw new BusError('tampered');
    return { type, body: body.subarray(0, body.length - TAG_BYTES) };
  }

  #next(bytes: Uint8Array): Buffer {
    const number = Buffer.allocUnsafe(8);
    number.writeBigUInt64BE(this.#number++);
    return createHmac('sha256', this.#key).update(number).update(bytes).digest();
  }
}

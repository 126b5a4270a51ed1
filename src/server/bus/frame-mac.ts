/**
 * Authenticates frames by a tag over a frame number and the content. Both sides count the number, so a frame that was
 * changed, repeated, omitted or moved has a wrong tag.
 *
 * The tag is an HMAC-SHA256, except in BULK frames, where it is an AES-256-GMAC (NIST SP 800-38D). On a CPU without SHA
 * instructions, the HMAC would take more time than all the rest of a full sync. GMAC is secure only as long as no nonce
 * is used twice with one key. Its nonce is the frame number, and each direction of each connection has its own key.
 */
import { createCipheriv, createHmac, hkdfSync, timingSafeEqual } from 'node:crypto';
import { BusError } from './bus-error.js';
import { ChunkQueue } from './chunk-queue.js';
import { BUS_VERSION, Frame, FrameType, frameOf, TAG_BYTES } from './frame.js';

/** The length is not authenticated: a wrong one moves the tag. */
const LENGTH_BYTES = 4;
const NUMBER_BYTES = 8;
const GMAC_KEY_BYTES = 32;
const GMAC_NONCE_BYTES = 12;
const GMAC_TAG_BYTES = 16;

export class FrameMac {
  readonly #key: Buffer;
  #gmacKey: Buffer | undefined;
  #number = 0n;

  constructor(key: Buffer) {
    this.#key = key;
  }

  /** A frame with its tag, written to `buffer` if it fits. */
  frame(type: number, body: Uint8Array, buffer?: Buffer): Buffer {
    const tagBytes = tagBytesOf(type);
    const bytes = frameOf(type, body, tagBytes, buffer);
    const end = bytes.length - tagBytes;
    bytes.set(this.#nextTag(type, [bytes.subarray(LENGTH_BYTES, end)]), end);
    return bytes;
  }

  /** Verifies and removes the tag. Throws BusError. */
  open({ type, parts }: Frame): Frame {
    const tagBytes = tagBytesOf(type);
    const received = new ChunkQueue();
    for (const part of parts) received.push(part);
    if (received.length < tagBytes) throw new BusError('tampered');
    const body = received.takeParts(received.length - tagBytes);
    const expected = this.#nextTag(type, [Buffer.of(BUS_VERSION, type), ...body]);
    if (!timingSafeEqual(expected, received.take(tagBytes))) throw new BusError('tampered');
    return new Frame(type, body);
  }

  #nextTag(type: number, parts: readonly Uint8Array[]): Buffer {
    const number = Buffer.alloc(type === FrameType.BULK ? GMAC_NONCE_BYTES : NUMBER_BYTES);
    number.writeBigUInt64BE(this.#number++);
    if (type !== FrameType.BULK) {
      const hmac = createHmac('sha256', this.#key).update(number);
      for (const part of parts) hmac.update(part);
      return hmac.digest();
    }
    this.#gmacKey ??= Buffer.from(hkdfSync('sha256', this.#key, '', 'nuthatch bus gmac', GMAC_KEY_BYTES));
    const cipher = createCipheriv('aes-256-gcm', this.#gmacKey, number);
    for (const part of parts) cipher.setAAD(part);
    cipher.final();
    return cipher.getAuthTag();
  }
}

function tagBytesOf(type: number): number {
  return type === FrameType.BULK ? GMAC_TAG_BYTES : TAG_BYTES;
}

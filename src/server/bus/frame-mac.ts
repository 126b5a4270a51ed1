/**
 * Authenticates frames by a tag over a frame number, the type and the body. Both sides count the number, so a frame that
 * was changed, repeated, omitted or moved has a wrong tag. The length is not authenticated: a wrong one moves the tag.
 *
 * A short frame has the first half of an HMAC-SHA256 (RFC 2104), and a long one an AES-256-GMAC (NIST SP 800-38D), which
 * takes longer to begin, but less time for each byte. GMAC is secure only as long as no nonce is used twice with one key.
 * The nonce contains the frame number, and each direction of each connection has its own keys.
 */
import crypto, { createCipheriv, hkdfSync, timingSafeEqual } from 'node:crypto';
import { BusError } from './bus-error.js';
import { type Frame, TAG_BYTES } from './frame.js';

const SHORT_BODY_BYTES = 512;
const NONCE_BYTES = 12;
const NUMBER_BYTES = 6;
const KEY_BYTES = 32;
/** The sizes of SHA-256, and the pads of HMAC. */
const Sha = { BLOCK_BYTES: 64, DIGEST_BYTES: 32, INNER_PAD: 0x36, OUTER_PAD: 0x5c } as const;
const BODY_AT = Sha.BLOCK_BYTES + NONCE_BYTES;

/** `createHmac` takes twice as long as two calls of `hash`, which Node.js has from 20.12 on. */
const sha256: (bytes: Buffer) => string =
  typeof crypto.hash === 'function'
    ? (bytes) => crypto.hash('sha256', bytes, 'binary')
    : (bytes) => crypto.createHash('sha256').update(bytes).digest('binary');

export class FrameMac {
  /** The inputs of HMAC's two hashes. Each begins with the padded key. */
  readonly #inner = Buffer.alloc(BODY_AT + SHORT_BODY_BYTES, Sha.INNER_PAD);
  readonly #outer = Buffer.alloc(Sha.BLOCK_BYTES + Sha.DIGEST_BYTES, Sha.OUTER_PAD);
  readonly #nonce = this.#inner.subarray(Sha.BLOCK_BYTES, BODY_AT).fill(0);
  readonly #gmacKey: Buffer;
  #number = 0;

  constructor(key: Buffer) {
    for (let i = 0; i < KEY_BYTES; i++) {
      this.#inner[i] ^= key[i];
      this.#outer[i] ^= key[i];
    }
    this.#gmacKey = Buffer.from(hkdfSync('sha256', key, '', 'nuthatch bus gmac', KEY_BYTES));
  }

  /** Returns the tag of the next frame. */
  tag(type: number, body: Uint8Array): Buffer {
    const nonce = this.#nonce;
    nonce.writeUIntBE(this.#number++, 0, NUMBER_BYTES);
    nonce[NUMBER_BYTES] = type;
    if (body.length <= SHORT_BODY_BYTES) {
      this.#inner.set(body, BODY_AT);
      this.#outer.write(sha256(this.#inner.subarray(0, BODY_AT + body.length)), Sha.BLOCK_BYTES, 'binary');
      return Buffer.from(sha256(this.#outer).slice(0, TAG_BYTES), 'binary');
    }
    const cipher = createCipheriv('aes-256-gcm', this.#gmacKey, nonce).setAAD(body);
    cipher.final();
    return cipher.getAuthTag();
  }

  /** Verifies and removes the tag. Throws BusError. */
  open({ type, body: tagged }: Frame): Frame {
    if (tagged.length < TAG_BYTES) throw new BusError('tampered');
    const body = tagged.subarray(0, -TAG_BYTES);
    if (!timingSafeEqual(this.tag(type, body), tagged.subarray(-TAG_BYTES))) throw new BusError('tampered');
    return { type, body };
  }
}

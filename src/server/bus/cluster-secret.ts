/**
 * The secret that all nodes of a cluster share. It is never sent: each side proves that it knows it by an HMAC of the
 * handshake, which also yields the keys of the connection. Source: RFC 2104 (HMAC), RFC 5869 (HKDF).
 */
import { createHmac, hkdfSync, timingSafeEqual } from 'node:crypto';

/** Shorter secrets could be guessed from a recorded handshake. */
export const MIN_SECRET_LENGTH = 16;
const KEY_BYTES = 32;

export type Side = 'dialer' | 'acceptor';

export class ClusterSecret {
  /** False: anyone who can connect is trusted. */
  readonly isGiven: boolean;
  readonly #key: Buffer;

  /** An empty string means no secret. Throws if it is too short. */
  constructor(text: string) {
    if (text !== '' && text.length < MIN_SECRET_LENGTH) {
      throw new Error(
        `The cluster secret must have at least ${MIN_SECRET_LENGTH} characters, but has ${text.length}. Generate a random one with openssl rand -hex 32.`,
      );
    }
    this.isGiven = text !== '';
    this.#key = Buffer.from(hkdfSync('sha256', text, '', 'nuthatch bus secret', KEY_BYTES));
  }

  equals(other: ClusterSecret): boolean {
    return this === other || this.#key.equals(other.#key);
  }

  proof(side: Side, transcript: Buffer): Buffer {
    return createHmac('sha256', this.#key).update(`nuthatch bus proof ${side}`).update(transcript).digest();
  }

  isProof(given: Buffer, side: Side, transcript: Buffer): boolean {
    const expected = this.proof(side, transcript);
    return given.length === expected.length && timingSafeEqual(given, expected);
  }

  /** Key for the frames that this side sends. */
  frameKey(side: Side, transcript: Buffer): Buffer {
    return Buffer.from(
      hkdfSync('sha256', this.#key, transcript, `nuthatch bus frames of ${side}`, KEY_BYTES),
    );
  }
}

/**
 * The secret that keeps rows from whoever can only read the cache. It exists only in the memory of the processes, and
 * coordination/shared-secret.ts passes it from the reader to the others.
 *
 *   HMAC-SHA-512(secret, name) = the key in the cache (32 bytes) + the key for AES-256-GCM (32 bytes)
 *   a sealed value             = Base64(nonce + ciphertext + authentication tag)
 *
 * Every name has its own AES key, so a value that is copied to another name does not open, and random nonces cannot run out.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';

const CIPHER = 'aes-256-gcm';
const [KEY_BYTES, NONCE_BYTES, TAG_BYTES] = [32, 12, 16];
const ID_LENGTH = 16;

export class Secret {
  readonly bytes: Buffer;
  /** It names the secret in public, and reveals nothing about it. */
  readonly id: string;

  constructor(bytes: Buffer = randomBytes(KEY_BYTES)) {
    this.bytes = bytes;
    this.id = createHmac('sha512', bytes).digest('base64url').slice(0, ID_LENGTH);
  }

  /** Returns a digest that nobody can check a guess against without the secret. */
  digestOf(text: string): string {
    return createHmac('sha256', this.bytes).update(text).digest('base64url');
  }

  /** @param name It must not be empty. */
  boxFor(name: string): Box {
    return new Box(createHmac('sha512', this.bytes).update(name).digest());
  }
}

/** Encrypts the values of one name. */
export class Box {
  /** It stands for the name in the cache. */
  readonly key: string;
  readonly #cipherKey: Buffer;

  constructor(derived: Buffer) {
    this.key = derived.toString('base64url', 0, KEY_BYTES);
    this.#cipherKey = derived.subarray(KEY_BYTES);
  }

  seal(content: string | Buffer): string {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#cipherKey, nonce);
    const parts = [nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()];
    return Buffer.concat(parts).toString('base64');
  }

  /** Returns undefined unless `seal` has returned this string for the same secret and name. */
  open(sealed: string): Buffer | undefined {
    const bytes = Buffer.from(sealed, 'base64');
    if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined;
    const decipher = createDecipheriv(CIPHER, this.#cipherKey, bytes.subarray(0, NONCE_BYTES));
    const content = decipher
      .setAuthTag(bytes.subarray(-TAG_BYTES))
      .update(bytes.subarray(NONCE_BYTES, -TAG_BYTES));
    try {
      decipher.final();
      return content;
    } catch {
      return undefined;
    }
  }
}

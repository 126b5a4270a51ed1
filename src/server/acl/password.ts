/** A password of a user. Only hashes are compared, so that the duration of a login reveals nothing about it. */
import * as crypto from 'node:crypto';

export class Password {
  /** The SHA-256 hash in hexadecimal, as in an ACL file. */
  readonly hash: string;
  readonly #hashes: readonly string[];
  /** They are created at the first login, because an ACL file may have thousands of passwords. */
  #digests: readonly Buffer[] | undefined = undefined;

  private constructor(hashes: readonly string[]) {
    this.hash = hashes[0];
    this.#hashes = hashes;
  }

  static ofHash(hash: string): Password {
    return new Password([hash.toLowerCase()]);
  }

  static ofBytes(bytes: string): Password {
    return new Password([hashOf(bytes)]);
  }

  /**
   * Creates a password from the options of a node. Clients send it as UTF-8.
   *
   * A password that comes from a file or a variable often ends in white space that its owner cannot see, and each
   * program that reads it keeps all of that, removes one line break, or removes all of it. The node accepts each of
   * these forms. That includes the line break which the command line has already removed from a password file.
   */
  static ofPlainText(text: string): Password {
    const forms = [text, text.trimEnd(), text.replace(/\r?\n$/, ''), `${text}\n`, `${text}\r\n`];
    return new Password(forms.filter((form) => form !== '').map((form) => hashOf(utf8Bytes(form))));
  }

  /** @param digest The result of `digestOf` for what the client has sent. */
  matches(digest: Buffer): boolean {
    this.#digests ??= this.#hashes.map((hash) => Buffer.from(hash, 'hex'));
    return this.#digests.some((known) => crypto.timingSafeEqual(known, digest));
  }
}

export function utf8Bytes(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

export function digestOf(bytes: string): Buffer {
  return crypto.createHash('sha256').update(bytes, 'latin1').digest();
}

/** `crypto.hash` is several times faster, but exists only since Node.js 20.12. */
function hashOf(bytes: string): string {
  return crypto.hash?.('sha256', Buffer.from(bytes, 'latin1')) ?? digestOf(bytes).toString('hex');
}

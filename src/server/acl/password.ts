/** A password of a user. Only hashes are compared, so that the duration of a login reveals nothing about it. */
import { createHash, timingSafeEqual } from 'node:crypto';

export class Password {
  /** The SHA-256 hash in hexadecimal, as in an ACL file. */
  readonly hash: string;
  readonly #digests: readonly Buffer[];

  private constructor(digests: readonly Buffer[]) {
    this.hash = digests[0].toString('hex');
    this.#digests = digests;
  }

  static ofHash(hash: string): Password {
    return new Password([Buffer.from(hash, 'hex')]);
  }

  static ofBytes(bytes: string): Password {
    return new Password([digestOf(bytes)]);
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
    return new Password(forms.filter((form) => form !== '').map((form) => digestOf(utf8Bytes(form))));
  }

  /** @param digest The result of `digestOf` for what the client has sent. */
  matches(digest: Buffer): boolean {
    return this.#digests.some((known) => timingSafeEqual(known, digest));
  }
}

export function utf8Bytes(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

export function digestOf(bytes: string): Buffer {
  return createHash('sha256').update(bytes, 'latin1').digest();
}

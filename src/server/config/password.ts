/** The password of user `default`. Hashes are compared, so that the duration tells nothing about it. */
import { createHash, timingSafeEqual } from 'node:crypto';

export class Password {
  /** As a byte string, for CONFIG GET requirepass. */
  readonly text: string;
  readonly #digests: readonly Buffer[];

  /** `otherForms` are byte strings that are accepted as well as `text`. */
  constructor(text: string, otherForms: readonly string[] = []) {
    this.text = text;
    this.#digests = [text, ...otherForms].map(digest);
  }

  /**
   * Creates the password that a node starts with, which clients send as UTF-8.
   *
   * A password that comes from a file or a variable often ends in white space that its owner cannot see, and each
   * program that reads it keeps all of that, removes one line break, or removes all of it. The node accepts each of
   * these forms. That includes the line break which the command line has already removed from a password file.
   */
  static ofPlainText(text: string): Password | undefined {
    if (text === '') return undefined;
    const otherForms = [text.trimEnd(), text.replace(/\r?\n$/, ''), `${text}\n`, `${text}\r\n`];
    return new Password(utf8Bytes(text), otherForms.filter((form) => form !== '').map(utf8Bytes));
  }

  matches(given: string): boolean {
    const givenDigest = digest(given);
    return this.#digests.some((known) => timingSafeEqual(known, givenDigest));
  }
}

function utf8Bytes(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text, 'latin1').digest();
}

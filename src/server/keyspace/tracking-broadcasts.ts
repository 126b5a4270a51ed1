/**
 * CLIENT TRACKING BCAST: gathers the changed keys of an event by prefix, and sends each session one message per prefix,
 * with the keys in byte order. Each change costs one comparison per prefix.
 */
import type { Session } from '../connection/session.js';

interface Prefix {
  readonly text: string;
  readonly sessions: Set<Session>;
  /** The session that changed the key last, which is not told if it has NOLOOP. */
  readonly keys: Map<string, Session | undefined>;
}

export class Broadcasts {
  readonly #prefixes = new Map<string, Prefix>();
  #changed: Prefix[] = [];

  get prefixCount(): number {
    return this.#prefixes.size;
  }

  get hasPending(): boolean {
    return this.#changed.length > 0;
  }

  add(session: Session, text: string): void {
    let prefix = this.#prefixes.get(text);
    if (prefix === undefined) {
      prefix = { text, sessions: new Set(), keys: new Map() };
      this.#prefixes.set(text, prefix);
    }
    prefix.sessions.add(session);
  }

  remove(session: Session, texts: Iterable<string>): void {
    for (const text of texts) {
      const prefix = this.#prefixes.get(text);
      if (prefix === undefined) continue;
      prefix.sessions.delete(session);
      if (prefix.sessions.size === 0) this.#prefixes.delete(text);
    }
  }

  changed(session: Session | undefined, key: string): void {
    for (const prefix of this.#prefixes.values()) {
      if (!key.startsWith(prefix.text)) continue;
      if (prefix.keys.size === 0) this.#changed.push(prefix);
      prefix.keys.set(key, session);
    }
  }

  send(tell: (session: Session, keys: readonly string[]) => void): void {
    const changed = this.#changed.sort((a, b) => compareBytes(a.text, b.text));
    this.#changed = [];
    for (const prefix of changed) {
      const keys = [...prefix.keys.keys()].sort(compareBytes);
      for (const session of prefix.sessions) {
        const noLoop = session.tracking?.noLoop === true;
        const others = noLoop ? keys.filter((key) => prefix.keys.get(key) !== session) : keys;
        const wanted = session.user.isRestricted ? others.filter((key) => session.user.maySee(key)) : others;
        if (wanted.length > 0) tell(session, wanted);
      }
      prefix.keys.clear();
    }
  }
}

function compareBytes(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

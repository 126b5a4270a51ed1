/**
 * Sends a key's next value to the clients that have just had to drop its previous one, which spares each of them a read.
 *
 *   client   <── invalidate k ── LEASE.GET k NEXT ──>                         <── value k ...
 *   node                                             waits ── LEASE.FILL k ──┘
 *
 * The push stands for a `LEASE.GET k NOLEASE KEEP` that the node executes at that place among the client's replies. It therefore
 * needs no rule of its own to be safe. A client must not count on it, because a request is dropped at any limit.
 */
import { Block } from '../../base/index.js';
import type { Request } from '../../resp/index.js';
import type { CommandSession } from '../dispatch/command-node.js';

/** A key that nobody has loaded again within this time is too rarely read to be worth a push. */
const WAIT_MS = 1_000;
/** With these limits, all requests together take at most about 4 MB. */
const MAX_REQUESTS = 10_000;
const MAX_KEY_BYTES = 256;

/** Pushes a key's value to a session. It returns false if there is no fresh value yet. */
type PushValue = (session: CommandSession, key: Block, length: number) => boolean;

interface Waiting {
  readonly sessions: Set<CommandSession>;
  readonly untilMs: number;
}

export class NextValues {
  /** The oldest key comes first. */
  readonly #waiting = new Map<string, Waiting>();
  #requests = 0;
  /** The keys that may have a value now. */
  #due: string[] = [];
  readonly #push: PushValue;

  constructor(push: PushValue) {
    this.#push = push;
  }

  get hasDue(): boolean {
    return this.#due.length > 0;
  }

  /** Handles LEASE.GET with NEXT. */
  request(session: CommandSession, request: Request): void {
    const nowMs = session.node.clock.monotonicMs();
    this.forgetExpired(nowMs);
    if (this.#requests >= MAX_REQUESTS || request.lengths[1] > MAX_KEY_BYTES) return;
    const key = request.text(1);
    const waiting = this.#waiting.get(key) ?? { sessions: new Set(), untilMs: nowMs + WAIT_MS };
    if (!waiting.sessions.has(session)) this.#requests++;
    waiting.sessions.add(session);
    this.#waiting.set(key, waiting);
    this.#due.push(key);
  }

  /** Call this for an accepted fill. If its own client keeps the value, that client needs no push. */
  filled(session: CommandSession, request: Request, isKept: boolean): void {
    if (this.#requests === 0 || request.lengths[1] > MAX_KEY_BYTES) return;
    const key = request.text(1);
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) return;
    if (isKept && waiting.sessions.delete(session)) this.#requests--;
    this.#due.push(key);
  }

  /** Call this at the end of an event, when no command is changing the store. */
  sendDue(): void {
    for (const key of this.#due.splice(0)) {
      const sessions = this.#waiting.get(key)?.sessions;
      if (sessions === undefined) continue;
      const name = Block.of(key);
      for (const session of sessions)
        if (this.#push(session, name, key.length) && sessions.delete(session)) this.#requests--;
      if (sessions.size === 0) this.#waiting.delete(key);
    }
  }

  forgetExpired(nowMs: number): void {
    for (const [key, { sessions, untilMs }] of this.#waiting) {
      if (nowMs < untilMs) return;
      this.#waiting.delete(key);
      this.#requests -= sessions.size;
    }
  }
}

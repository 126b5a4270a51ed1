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
import { Access } from '../acl/user.js';
import { isCollection, replyValue } from '../commands/data/values.js';
import type { CommandSession } from '../dispatch/command-node.js';

/** A key that nobody has loaded again within this time is too rarely read to be worth a push. */
const WAIT_MS = 1_000;
/** With these limits, all requests together take at most about 4 MB. */
const MAX_REQUESTS = 10_000;
const MAX_KEY_BYTES = 256;
/** A larger value would delay the client's other replies, although it may never be read. */
const MAX_VALUE_BYTES = 64 * 1024;
const PUSH_BYTES = 128;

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
        if (isAnswered(session, name, key.length) && sessions.delete(session)) this.#requests--;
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

/** Pushes the key's value if the session may have it. Returns false if there is no fresh value yet. */
function isAnswered(session: CommandSession, key: Block, length: number): boolean {
  const { node, user, db } = session;
  const { store, tracking, leases } = node;
  const found = leases.table.read(db, key, 0, length, undefined, false);
  if (found.status !== 'hit') return false;
  const mayHave =
    tracking.mayKeep(session) &&
    user.mayAccess(key, 0, length, Access.READ) &&
    node.gate?.possibleStalenessMs(false) === undefined;
  if (!mayHave || isCollection(session, found.ref) || store.valueLength(found.ref) > MAX_VALUE_BYTES)
    return true;
  const out = node.outbox.tryPush(session, PUSH_BYTES + length + store.valueLength(found.ref));
  // The outbox may have closed other clients, which can change the store.
  const { status, ref, ms } = leases.table.read(db, key, 0, length, undefined, false);
  if (out === undefined || status !== 'hit') return true;
  const tags = store.tagsOf(ref) ?? [];
  out.push(6);
  out.bulkText('value');
  out.bulk(key, 0, length);
  if (store.isAbsent(ref)) out.nil();
  else replyValue(out, store, ref);
  out.integer(Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER));
  out.integer(store.loadMs(ref));
  out.array(tags.length);
  for (const tag of tags) out.bulk(tag, 0, tag.bytes.length);
  tracking.keepPushed(session, key, length);
  return true;
}

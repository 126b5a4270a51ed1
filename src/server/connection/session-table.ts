/**
 * All open sessions. Other parts do not refer to closed ones, except that the tracking table keeps their ids until it
 * finds them. So closing a session costs nothing for the keys that it has read.
 */
import type { Socket } from 'node:net';
import { type BlockPool, type ReaderLimits, RequestReader } from '../../resp/index.js';
import type { User } from '../acl/user.js';
import type { Config } from '../config/config.js';
import type { Clock } from '../config/options.js';
import { Lingering } from './lingering.js';
import { Hold, Mode, type Session } from './session.js';
import type { Wire } from './wire.js';

/** Tells a client that its unanswered requests were not executed, so that it can send them to another node. */
const CLOSING_PUSH = '>1\r\n$7\r\nclosing\r\n';

/** As in Redis. */
const MAX_ARGUMENTS = 2 ** 31 - 1;
/** As in Redis. */
const MAX_INLINE_BYTES = 64 * 1024;

export interface SessionsNode<S extends Session> {
  readonly config: Config;
  readonly users: { readonly default: User };
  readonly clock: Clock;
  readonly blocks: BlockPool;
  createSession(id: number, socket: Socket, wire: Wire, reader: RequestReader): S;
  forgetSession(session: Session): void;
}

export class SessionTable<S extends Session = Session> {
  /** Set during a drain: finished sessions linger. */
  lingers = false;
  readonly lingering = new Lingering();
  readonly #node: SessionsNode<S>;
  readonly #byId = new Map<number, S>();
  #lastId = 0;
  #limits: ReaderLimits;
  #unauthenticatedLimits: ReaderLimits;

  constructor(node: SessionsNode<S>) {
    this.#node = node;
    this.#limits = this.#readerLimits(false);
    this.#unauthenticatedLimits = this.#readerLimits(true);
  }

  get size(): number {
    return this.#byId.size;
  }

  find(id: number): S | undefined {
    return this.#byId.get(id);
  }

  all(): IterableIterator<S> {
    return this.#byId.values();
  }

  open(socket: Socket, wire: Wire): S {
    const node = this.#node;
    const reader = new RequestReader(this.#unauthenticatedLimits, node.blocks);
    const session = node.createSession(++this.#lastId, socket, wire, reader);
    this.logOut(session);
    this.#byId.set(session.id, session);
    return session;
  }

  logIn(session: Session, user: User, passwordDigest: Buffer): void {
    session.needsPassword = false;
    session.passwordDigest = passwordDigest;
    this.changeUser(session, user);
  }

  /** Returns the session to the state of a new one. */
  logOut(session: Session): void {
    const user = this.#node.users.default;
    session.needsPassword = !user.isOpen;
    session.passwordDigest = undefined;
    this.changeUser(session, user);
  }

  /** A session that has authenticated stays so, whatever the passwords of `user` are. */
  changeUser(session: Session, user: User): void {
    const mustLogIn = session.needsPassword && !user.isOpen;
    const { passwordDigest } = session;
    session.user = user;
    session.usesSecondaryPassword =
      passwordDigest !== undefined && user.rules.passwords?.[0]?.matches(passwordDigest) === false;
    session.modes &= ~(Mode.UNAUTHENTICATED | Mode.RESTRICTED);
    session.modes |= (mustLogIn ? Mode.UNAUTHENTICATED : 0) | (user.isRestricted ? Mode.RESTRICTED : 0);
    session.reader.limits = mustLogIn ? this.#unauthenticatedLimits : this.#limits;
  }

  /** For a new `maxBulkBytes`. */
  refreshLimits(): void {
    this.#limits = this.#readerLimits(false);
    this.#unauthenticatedLimits = this.#readerLimits(true);
    for (const session of this.all()) {
      const mustLogIn = (session.modes & Mode.UNAUTHENTICATED) !== 0;
      session.reader.limits = mustLogIn ? this.#unauthenticatedLimits : this.#limits;
    }
  }

  /** The session executes no more requests. */
  closeAfterReply(session: Session): void {
    session.closeAfterReply = true;
    session.holds |= Hold.CLOSING;
  }

  /** Unsent output is lost. */
  close(session: Session): void {
    if (session.closed) return;
    this.#forget(session);
    session.socket.destroy();
  }

  /** Ends a session that has not received anything, and leaves its socket open. */
  release(session: Session): void {
    this.#forget(session);
  }

  /** Called when all output is sent. */
  finish(session: Session): void {
    if (!this.lingers) {
      this.close(session);
    } else if (!session.closed) {
      this.#forget(session);
      const wantsPushes = session.pushedAcks !== undefined && session.protocol === 3;
      this.lingering.add(session.socket, this.#node.clock.monotonicMs(), wantsPushes ? CLOSING_PUSH : '');
    }
  }

  closeAll(): void {
    for (const session of [...this.all()]) this.close(session);
    this.lingering.closeAll();
  }

  #forget(session: Session): void {
    session.closed = true;
    session.holds |= Hold.CLOSING;
    this.#byId.delete(session.id);
    this.#node.forgetSession(session);
  }

  #readerLimits(unauthenticated: boolean): ReaderLimits {
    return Object.freeze({
      maxBulkBytes: this.#node.config.maxBulkBytes,
      maxInlineBytes: MAX_INLINE_BYTES,
      maxArguments: MAX_ARGUMENTS,
      unauthenticated,
    });
  }
}

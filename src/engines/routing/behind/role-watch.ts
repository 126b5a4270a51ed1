/**
 * Knows whether a standalone Redis or Valkey server is a replica. A replica answers reads as a primary does, and REPLICAOF
 * demotes a primary without closing its connections, so the client has to keep asking.
 *
 * The question is sent just ahead of a read, on the same connection, and therefore costs no round trip. It is HELLO without
 * arguments, which every user may call, unlike ROLE and INFO.
 */
import { isUint8Array } from '../../../base/index.js';
import type { Reply } from '../../../resp/index.js';
import { utf8Text } from '../../connection/string-decoders.js';
import type { CommandSender } from '../../drivers/command-sender.js';
import { ReplyFailure } from '../../errors/errors.js';

/** A read relies on a question that was sent at most this long before it. That limits the questions to 100 per second. */
export const ROLE_VALID_MS = 10;
const DEADLINE_MS = 1_000;
const HELLO = ['HELLO'] as const;

export class RoleWatch {
  /** When the server was first seen to be a replica. It is undefined for a primary. */
  replicaSinceMs: number | undefined;
  hasSeenPrimary = false;
  /** Resolves when the first question on a connection has ended. Not every client delivers its replies in order. */
  firstReply: Promise<void> | undefined;
  readonly #caller: CommandSender;
  readonly #onChange: () => void;
  #isKnown = false;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(caller: CommandSender, onChange = (): void => {}) {
    this.#caller = caller;
    this.#onChange = onChange;
  }

  /** Call this for each new connection, with the role in its handshake if that is known. */
  connected(role: string | undefined, nowMs: number): void {
    this.#isKnown = false;
    this.#dueMs = role === undefined ? Number.NEGATIVE_INFINITY : nowMs + ROLE_VALID_MS;
    if (role !== undefined) this.#learn(role === 'replica', nowMs);
  }

  /** Call this before each read. */
  update(nowMs: number): void {
    if (nowMs >= this.#dueMs) this.#ask(nowMs);
  }

  #ask(nowMs: number): void {
    this.#dueMs = nowMs + ROLE_VALID_MS;
    const take = (reply: Reply<string>): void => this.#learn(namesReplica(reply), nowMs);
    const failed = (error: unknown): void => {
      // A proxy that does not know the command has no role either.
      if (error instanceof ReplyFailure && !error.retryable) this.#dueMs = Number.POSITIVE_INFINITY;
    };
    const options = { deadlineMs: DEADLINE_MS, decode: utf8Text, take, failed, canWait: true };
    const reply = this.#caller.call(HELLO, options);
    if (this.#isKnown) return;
    this.firstReply ??= reply.then(() => {
      this.firstReply = undefined;
    });
  }

  #learn(isReplica: boolean, nowMs: number): void {
    this.#isKnown = true;
    this.hasSeenPrimary ||= !isReplica;
    if (isReplica === (this.replicaSinceMs !== undefined)) return;
    this.replicaSinceMs = isReplica ? nowMs : undefined;
    this.#onChange();
  }
}

/** Depending on the client and its protocol, the reply is an array, a Map or an object. Only the role can be this word. */
function namesReplica(reply: unknown): boolean {
  if (typeof reply !== 'object' || reply === null) return reply === 'replica';
  if (isUint8Array(reply)) return Buffer.from(reply).toString() === 'replica';
  return (reply instanceof Map ? [...reply.values()] : Object.values(reply)).some(namesReplica);
}

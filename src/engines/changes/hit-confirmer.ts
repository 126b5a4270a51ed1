/**
 * Confirms the hits of the near cache on one connection (see change-stream.ts). A server pushes the invalidation of a
 * tracked key before it replies to any later command. A reply to a command that was written after a read began therefore
 * proves that the near cache has received every invalidation that was acknowledged before that read:
 *
 *   another process   DEL k ── acknowledged
 *   this process                             get(k) ── command ─────────────────────────── k is gone, so read it
 *   server                 └── push: k ─────────────────────────────────────────── reply ──┘
 *
 * Reads share a command until it is written, which normally happens at the end of the event loop iteration. Each kind of
 * server has its own commands (`ConfirmProtocol`), which must fail wherever a read would not return the current value.
 *
 *   unproven ── a probe succeeds in time ──> proven ── a confirmation fails, or the connection breaks ──> unproven
 *
 * No read waits for a probe. While the connection is unproven, reads go to the server as usual, and only those right behind a
 * probe can be tracked. A slow server, an old one or a missing permission therefore costs at most the reads of one confirmation.
 */
import { DoublingPauses } from '../../base/index.js';
import type { Reply } from '../../resp/index.js';
import type { Argument } from '../connection/command-encoder.js';
import type { Connection } from '../connection/connection.js';
import { utf8Text } from '../connection/string-decoders.js';
import { ClientError } from '../errors/errors.js';
import type { Timer, TimeSource } from '../time/time-source.js';
import type { ChangeSink, Interest, Usage } from './change-stream.js';

/** The pause before the next probe doubles with each failure, within these bounds. */
const FIRST_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 600_000;
/** How long hits are collected before they are reported to the server. */
const REPORT_DELAY_MS = 250;

export interface StreamParts {
  readonly connection: Connection;
  readonly sink: ChangeSink;
  readonly interest: Interest;
  readonly node: number;
  readonly time: TimeSource;
}

/** The commands for one kind of server. A call resolves to false if values may have changed without an invalidation. */
export interface ConfirmProtocol {
  /** True if a command confirms only the key that it names. */
  readonly isPerKey: boolean;
  /** Checks that the server can confirm hits, and that the user may send all commands for that. */
  probe(key: string, deadlineMs: number): Promise<boolean>;
  /** Queues its commands synchronously. */
  confirm(key: string, deadlineMs: number): Promise<boolean>;
  report?(usage: Usage): Promise<unknown>;
}

export interface Confirmation {
  /** The connection whose values are confirmed, or undefined if the confirmation has failed. */
  readonly confirmer: HitConfirmer | undefined;
  /** The deadline for reading the key from the server instead. It is undefined if the whole `deadline` is left. */
  readonly leftMs: number | undefined;
}

const FAILED: Confirmation = { confirmer: undefined, leftMs: undefined };

export class HitConfirmer {
  readonly #parts: StreamParts;
  readonly #connection: Connection;
  readonly #protocol: ConfirmProtocol;
  readonly #time: TimeSource;
  readonly #confirmed: Confirmation = { confirmer: this, leftMs: undefined };
  /** The confirmations that were queued while the connection had made `#writes` writes. */
  #unwritten: Promise<Confirmation> | undefined;
  #unwrittenByKey: Map<string, Promise<Confirmation>> | undefined;
  #writes: number | undefined;
  #isProven = false;
  /** A confirmation waits as long as a read from this server. In a cluster, that leaves time for asking a replica. */
  #deadlineMs = 0;
  /** Identifies the socket, so that the outcome of a probe on an earlier one is ignored. */
  #sockets = 0;
  #probeAtMs = Number.NEGATIVE_INFINITY;
  readonly #pauses = new DoublingPauses(FIRST_PAUSE_MS, MAX_PAUSE_MS);
  #reportTimer: Timer | undefined;

  constructor(parts: StreamParts, protocol: ConfirmProtocol) {
    this.#parts = parts;
    this.#connection = parts.connection;
    this.#protocol = protocol;
    this.#time = parts.time;
  }

  get isProbing(): boolean {
    return this.#probeAtMs === Number.POSITIVE_INFINITY;
  }

  /** Call this before a read whose value is wanted. It returns true if the connection is proven, and otherwise may queue a probe. */
  prove(key: string, deadlineMs: number): boolean {
    if (!this.#isProven && this.#time.now() >= this.#probeAtMs) this.#probe(key, deadlineMs);
    return this.#isProven;
  }

  /** Ends the pause before the next probe, because the server may have another role now. */
  hurry(): void {
    this.#pauses.reset();
    if (!this.isProbing) this.#probeAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns undefined if the key has to be read from the server instead. The promise never rejects. */
  confirm(key: string): Promise<Confirmation> | undefined {
    const writes = this.#connection.writes;
    if (!this.#isProven || writes === undefined) return undefined;
    // Once a command has left the process, its reply proves nothing to a new read.
    if (writes !== this.#writes) this.#forgetUnwritten();
    this.#writes = writes;
    if (!this.#protocol.isPerKey) return (this.#unwritten ??= this.#send(key));
    this.#unwrittenByKey ??= new Map();
    const confirmation = this.#unwrittenByKey.get(key) ?? this.#send(key);
    this.#unwrittenByKey.set(key, confirmation);
    return confirmation;
  }

  /** Call this for each hit, so that the server hears of it soon. */
  planReport(): void {
    this.#reportTimer ??= this.#time.later(this.#report, REPORT_DELAY_MS, false);
  }

  /** Call this when the server has stopped tracking, for example because the connection has ended. */
  reset(): void {
    this.#isProven = false;
    this.#sockets++;
    this.#probeAtMs = Number.NEGATIVE_INFINITY;
    this.#forgetUnwritten();
    this.#distrust();
  }

  #send(key: string): Promise<Confirmation> {
    return this.#protocol.confirm(key, this.#deadlineMs).then(this.#onReply, this.#onError);
  }

  #distrust(): void {
    this.#parts.sink.onUntrusted(this.#parts.node);
  }

  #forgetUnwritten(): void {
    this.#unwritten = undefined;
    this.#unwrittenByKey = undefined;
  }

  readonly #onReply = (isComplete: boolean): Confirmation => {
    if (isComplete) return this.#confirmed;
    this.#distrust();
    this.#pause();
    return FAILED;
  };

  readonly #onError = (error: unknown): Confirmation => {
    this.#pause();
    const isLate = error instanceof ClientError && error.code === 'DEADLINE';
    return isLate
      ? { confirmer: undefined, leftMs: Math.max(1, this.#parts.interest.deadlineMs - this.#deadlineMs) }
      : FAILED;
  };

  #pause(): void {
    if (!this.#isProven) return;
    this.#isProven = false;
    this.#probeAtMs = this.#time.now() + FIRST_PAUSE_MS;
  }

  #probe(key: string, deadlineMs: number): void {
    this.#deadlineMs = deadlineMs;
    const socket = this.#sockets;
    this.#probeAtMs = Number.POSITIVE_INFINITY;
    const finish = (isProven: boolean): void => {
      if (socket !== this.#sockets) return;
      this.#isProven = isProven;
      this.#probeAtMs = this.#time.now() + this.#pauses.nextMs();
      if (isProven) this.#pauses.reset();
    };
    const onReply = (isComplete: boolean): void => {
      if (!isComplete) this.#distrust();
      finish(isComplete);
    };
    // A server that only just passes would soon fail again. However, its distance may be the reason why the user has set `near`.
    const share = this.#parts.interest.trustsPushes ? 1 : 1 / 2;
    this.#protocol.probe(key, Math.ceil(share * deadlineMs)).then(onReply, () => finish(false));
  }

  readonly #report = (): void => {
    this.#reportTimer = undefined;
    this.#protocol.report?.(this.#parts.sink.takeUsage(this.#parts.node)).catch(() => {
      // Each key is reported again after its next hit in a few seconds.
    });
  };
}

/** Sends a command of a `ConfirmProtocol` at the end of the event loop iteration. `take` runs before any later push is handled. */
export function callSoon<R>(
  connection: Connection,
  command: readonly Argument[],
  deadlineMs: number,
  take: (reply: Reply<string>) => R,
): Promise<R> {
  const options = { deadlineMs, decode: utf8Text, take, canWait: true, isRead: true };
  return connection.call(command, options);
}

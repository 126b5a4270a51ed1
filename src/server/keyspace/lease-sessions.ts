/**
 * Connects sessions with the load leases of the store (store/load-leases.ts).
 *
 * If LEASE.GET answers "wait", a RESP3 session continues and gets a push [lease, key, reason] when it should ask again.
 * With WAIT it is blocked, and its request is repeated at the end of an event, when no command is changing the store.
 */
import { randomBytes } from 'node:crypto';
import { LoadLeases, type Store, type WakeReason } from '../../store/index.js';
import type { Clock } from '../config/options.js';
import type { Outbox } from '../connection/outbox.js';
import { type Session, SessionLeases } from '../connection/session.js';
import type { Waits } from '../dispatch/blocked-clients.js';

const LEASE_SHARE = 1 / 32;
const MIN_LEASE_BYTES = 256 * 1024;
const MAX_LEASE_BYTES = 256 * 2 ** 20;
/** Memory is counted in these steps, so that not every lease changes the store's limit. */
const ACCOUNTED_STEP_BYTES = 64 * 1024;
const PUSH_BYTES = 64;

export interface LeasesNode {
  readonly store: Store;
  readonly startedMs: number;
  readonly clock: Clock;
  readonly waits: Waits;
  readonly outbox: Outbox;
  accountExternalBytes(): void;
}

export class Leases {
  readonly table: LoadLeases;
  readonly #node: LeasesNode;
  #woken: Session[] = [];

  constructor(node: LeasesNode, maxMemoryBytes: number) {
    this.#node = node;
    const incarnation = randomBytes(6).toString('hex');
    this.table = new LoadLeases(node.store, incarnation, leaseBudget(maxMemoryBytes), node.startedMs);
    this.table.records.onWake = (client, db, key, reason) => {
      if (client instanceof SessionLeases) this.#wake(client, db, key, reason);
    };
  }

  get accountedBytes(): number {
    return Math.ceil(this.table.records.usedBytes / ACCOUNTED_STEP_BYTES) * ACCOUNTED_STEP_BYTES;
  }

  budgetChanged(maxMemoryBytes: number): void {
    this.table.records.maxBytes = leaseBudget(maxMemoryBytes);
  }

  /** Called when the node serves another shard or epoch: all leases are void, and all waiting clients are woken. */
  moved(shard: number, epoch: number): void {
    this.table.serve(shard, epoch);
    this.#node.accountExternalBytes();
  }

  clientOf(session: Session): SessionLeases {
    session.leases ??= new SessionLeases(session);
    return session.leases;
  }

  forget(session: Session): void {
    const client = session.leases;
    if (client === undefined) return;
    session.leases = undefined;
    this.table.records.release(client, this.#node.clock.monotonicMs());
  }

  get hasWoken(): boolean {
    return this.#woken.length > 0;
  }

  answerWoken(): void {
    const woken = this.#woken;
    this.#woken = [];
    for (const session of woken) this.#node.waits.askAgain(session);
    // A repeated request may have taken a lease.
    this.#node.accountExternalBytes();
  }

  #wake(client: SessionLeases, db: number, key: string, reason: WakeReason): void {
    const { session, blocked } = client;
    const isBlocked = session.blocked !== undefined && session.blocked === blocked?.command;
    if (isBlocked && blocked.db === db && blocked.key === key) {
      this.#woken.push(session);
      return;
    }
    if (session.protocol !== 3) return;
    const out = this.#node.outbox.tryPush(session, PUSH_BYTES + key.length);
    if (out === undefined) return;
    out.push(3);
    out.bulkText('lease');
    out.bulkText(key);
    out.bulkText(reason);
  }
}

function leaseBudget(maxMemoryBytes: number): number {
  return Math.min(MAX_LEASE_BYTES, Math.max(MIN_LEASE_BYTES, Math.floor(maxMemoryBytes * LEASE_SHARE)));
}

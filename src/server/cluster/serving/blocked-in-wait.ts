/** Clients that are blocked in WAIT until enough replicas have their writes. */
import type { BlockedCommand, Session } from '../../connection/session.js';
import type { Waits } from '../../dispatch/blocked-clients.js';
import type { ClusterMember, Follower } from '../cluster-member.js';

export class ReplicaWaits {
  readonly #waits: Waits;
  readonly #member: ClusterMember;
  readonly #sessions = new Set<Session>();
  /** Read once per event. */
  #followers: readonly Follower[] | undefined;

  constructor(waits: Waits, member: ClusterMember) {
    this.#waits = waits;
    this.#member = member;
  }

  beginEvent(): void {
    this.#followers = undefined;
  }

  /** Number of replicas that have every write up to this offset. */
  countAt(offset: number): number {
    this.#followers ??= this.#member.followers;
    return this.#followers.filter((follower) => follower.offset >= offset).length;
  }

  /** Blocks the session until `askAgain` finds enough replicas. */
  add(session: Session, command: BlockedCommand): void {
    this.#sessions.add(session);
    this.#member.flushSoon();
    this.#waits.block(session, command);
  }

  askAgain(): void {
    for (const session of [...this.#sessions]) {
      this.#waits.askAgain(session);
      if (session.blocked === undefined) this.#sessions.delete(session);
    }
  }

  forget(session: Session): void {
    this.#sessions.delete(session);
  }
}

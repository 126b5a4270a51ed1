/**
 * Read leases delay writes only as much as they must. Each time is compared with another one from the same clock.
 *
 * - A client that has had no hit for the length of a read lease holds none.
 * - A reply waits only for clients that have not confirmed a push of its key. A frozen client delays it by at most its own
 *   read lease plus grace, however long the read leases of other clients are. At the start of an epoch, the limit is that of
 *   the longest read lease.
 * - A push carries `nolease` only if its client holds no read lease. Otherwise, a reply would wait for a confirmation that
 *   never comes, or would not wait although the client serves the key.
 */
import { READ_LEASE_MS } from '#layers/base';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

type Push = Extract<ClusterFact, { kind: 'push-awaited' }>;

interface Reader {
  longestMs: number;
  grantedAtMs: number;
  unconfirmed: Push[];
}

interface NodeLife {
  readonly readers: Map<number, Reader>;
  unknownUntilMs: number;
}

export class ReadLeasesEnd implements Checker<ClusterFact> {
  readonly name = 'read-leases-end';
  readonly #lives = new Map<number, NodeLife>();

  onFact(fact: ClusterFact, { life }: Moment): void {
    switch (fact.kind) {
      case 'holds-read-lease':
        if (fact.idleMs <= fact.leaseMs) break;
        throw new Violation(`a client holds a read lease ${Math.round(fact.idleMs)} ms after its last hit`);
      case 'unleased-push':
        if (!fact.holdsLease) break;
        throw new Violation('a push carries nolease, but its client holds a read lease');
      case 'unknown-readers':
        this.#life(life).unknownUntilMs = fact.monotonicMs + withGrace(READ_LEASE_MS);
        break;
      case 'read-lease': {
        const reader = this.#reader(life, fact.session);
        reader.unconfirmed = reader.unconfirmed.filter(({ number }) => number > fact.read);
        reader.longestMs = Math.max(reader.longestMs, fact.leaseMs);
        if (fact.leaseMs > 0) reader.grantedAtMs = fact.monotonicMs;
        break;
      }
      case 'push-awaited':
        this.#reader(life, fact.session).unconfirmed.push(fact);
        break;
      case 'reply-waits':
        this.#checkWait(this.#life(life), fact);
        break;
    }
  }

  #checkWait(
    node: NodeLife,
    { key, sinceMs, monotonicMs }: Extract<ClusterFact, { kind: 'reply-waits' }>,
  ): void {
    if (sinceMs < node.unknownUntilMs && monotonicMs < sinceMs + withGrace(READ_LEASE_MS)) return;
    const concerns = (push: Push): boolean =>
      push.monotonicMs <= sinceMs && (key === undefined || push.key === undefined || push.key === key);
    for (const { longestMs, grantedAtMs, unconfirmed } of node.readers.values()) {
      // A client that is not frozen may have renewed its read lease before it has read the push.
      const untilMs = Math.max(sinceMs, grantedAtMs) + withGrace(longestMs);
      if (monotonicMs < untilMs && unconfirmed.some(concerns)) return;
    }
    const waitedMs = Math.round(monotonicMs - sinceMs);
    throw new Violation(`the reply to a change of ${key ?? 'all keys'} still waits after ${waitedMs} ms`);
  }

  #life(life: number): NodeLife {
    const node = this.#lives.get(life) ?? { readers: new Map(), unknownUntilMs: 0 };
    this.#lives.set(life, node);
    return node;
  }

  #reader(life: number, session: number): Reader {
    const { readers } = this.#life(life);
    const reader = readers.get(session) ?? { longestMs: 0, grantedAtMs: 0, unconfirmed: [] };
    readers.set(session, reader);
    return reader;
  }
}

/** Two clocks may each drift by 5 %, and the node adds 20 ms. */
function withGrace(leaseMs: number): number {
  return Math.ceil((leaseMs * 1.05) / 0.95) + 20;
}

/**
 * The rule for which replies to writes must wait, and for whom. The node (server/acknowledgements/acknowledgements.ts)
 * and the simulator (test/sim/cluster/node-service.ts) both call it, so the simulator checks the rule that is shipped.
 *
 *   kind of write   waits for the in-sync replicas                   waits for near caches
 *   invalidation    always                                           all that may hold the key
 *   lock            always                                           the same, but only briefly after a failover or restart
 *   plain           with `ackWrites: 'replica'`, or if readable      as for a lock
 *   fill            never                                            none
 *
 * After an invalidation has been acknowledged, the old value must not be read anywhere, even after a failover. A plain
 * write may be lost in a failover, but a client must not read the old value from a replica or near cache after the
 * reply. A fill does not make other copies of the value stale, so it need not wait for them.
 *
 * The rule runs for every write in a cluster. It returns one of four constants, so it allocates nothing.
 */

/**
 * - `invalidation`: removes a value or may shorten its life, such as DEL and EXPIRE, or replaces it after a database
 *   write (`LEASE.FILL key *`).
 * - `fill`: stores the result of a load under a load lease.
 * - `lock`: writes a key only if it does not exist, such as SET NX. If a failover lost it, a second client would get the lock.
 * - `plain`: any other write, such as SET and INCR.
 */
export type WriteKind = 'invalidation' | 'fill' | 'lock' | 'plain';

/** Who must confirm a write before its reply is sent. */
export interface ReplyWaits {
  /**
   * When the reply waits for the in-sync replicas. `if-readable` means only if clients may read an earlier value from replicas. They do so
   * for a hot key (see shard/replicated-hot-keys.ts), and for a value of the library when the primary does not answer. The caller looks that up.
   */
  readonly replicas: 'always' | 'if-readable' | 'never';
  /**
   * Which near caches must have dropped the keys, besides those that have read them from this node. Any near cache may hold a read
   * lease from the previous primary or process. This node does not know what those hold, so the reply waits until their read leases
   * have expired (see lease/near-cache-read-leases.ts). `default` waits only for those of the default length, because most plain
   * writes come from programs without a near cache, which should not stall for half a second at each move of slots.
   */
  readonly nearCaches: 'all' | 'default' | 'none';
}

const INVALIDATION: ReplyWaits = Object.freeze({ replicas: 'always', nearCaches: 'all' });
const REPLICATED_WRITE: ReplyWaits = Object.freeze({ replicas: 'always', nearCaches: 'default' });
const PLAIN_WRITE: ReplyWaits = Object.freeze({ replicas: 'if-readable', nearCaches: 'default' });
const FILL: ReplyWaits = Object.freeze({ replicas: 'never', nearCaches: 'none' });

/** This class has no state. The rule is a method so that the mutants in test/sim/mutants can override it. */
export class ReplyWaitRule {
  /**
   * @param ackWrites The node's option of that name, which says who must have a plain write before it is acknowledged.
   */
  waitsFor(kind: WriteKind, ackWrites: 'primary' | 'replica'): ReplyWaits {
    if (kind === 'invalidation') return INVALIDATION;
    if (kind === 'fill') return FILL;
    return kind === 'lock' || ackWrites === 'replica' ? REPLICATED_WRITE : PLAIN_WRITE;
  }
}

export const replyWaitRule = new ReplyWaitRule();

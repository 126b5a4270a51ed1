/**
 * Lets clients read hot keys from all copies of their shard.
 *
 *   a key becomes hot      its writes wait for the replicas. When these have all earlier writes, clients are told, and
 *                          read the key from any copy
 *   it is no longer hot    clients are told. LINGER_MS later its writes stop waiting
 *
 * The clients are those that asked for topologies (CLUSTER TOPOLOGY PUSH). They get a push [copies, keys] with all such
 * keys of this primary whenever these change. Since the push comes before later replies, a client that has written a
 * key never reads an older value afterwards. For LINGER_MS after a failover all writes wait: clients may still read the hot
 * keys of the former primary from its replicas.
 */
import { CommandKeys, type Request } from '../../../resp/index.js';
import type { HotKey } from '../../../store/index.js';
import type { Clock } from '../../config/options.js';
import type { Limits } from '../../connection/limits.js';
import type { Outbox } from '../../connection/outbox.js';
import type { Session } from '../../connection/session.js';
import type { CommandTraits } from '../../dispatch/command-traits.js';
import type { ClusterMember } from '../cluster-member.js';
import type { TopologySubscribers } from './topology-subscribers.js';

/** Clients without an answer of the primary for 4 s ask only the primary. */
const LINGER_MS = 5_000;
/** Longer keys are read from the primary alone. */
const MAX_KEY_LENGTH = 1_024;

export interface CopyReadsNode {
  readonly clock: Clock;
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly hotKeys: {
    readonly version: number;
    copies: number;
    list(): readonly ReadKey[];
  };
}

/** Rates are those at this node. */
type ReadKey = Pick<HotKey, 'db' | 'key' | 'reads' | 'writes'>;

interface SharedKey {
  /** Writes up to here may have been acknowledged by the primary alone. */
  readonly offset: number;
  /** Monotonic ms; Infinity while it is hot. */
  endsMs: number;
}

export class CopyReads {
  readonly #node: CopyReadsNode;
  readonly #member: ClusterMember;
  readonly #clients: Pick<TopologySubscribers, 'sessions'>;
  readonly #keys = new CommandKeys();
  readonly #shared = new Map<string, SharedKey>();
  /** The epoch of `#shared`. */
  #epoch = 0;
  /** Monotonic ms; undefined if no client may still read the hot keys of the former primary. */
  #tookOverMs: number | undefined;
  /** The keys that clients are told, and the clients that know them. */
  #told: readonly string[] = [];
  #informed = new WeakSet<Session>();

  constructor(node: CopyReadsNode, member: ClusterMember, clients: Pick<TopologySubscribers, 'sessions'>) {
    this.#node = node;
    this.#member = member;
    this.#clients = clients;
  }

  /** This node has become primary in place of another one. */
  tookOver(): void {
    this.#tookOverMs = this.#node.clock.monotonicMs();
  }

  /** Whether the reply to a write must wait for the replicas, since clients read one of its keys there. */
  mustWait({ spec }: CommandTraits, request: Request): boolean {
    if (this.#tookOverMs !== undefined) return true;
    if (this.#shared.size === 0) return false;
    const count = this.#keys.locate(spec, request);
    for (let k = 0; k < count; k++) if (this.#shared.has(request.text(this.#keys.arguments[k]))) return true;
    return false;
  }

  /** Must be called about ten times a second, and when role, shard or epoch have changed. */
  update(): void {
    const { hotKeys, clock } = this.#node;
    const nowMs = clock.monotonicMs();
    if (this.#tookOverMs !== undefined && nowMs >= this.#tookOverMs + LINGER_MS) this.#tookOverMs = undefined;
    if (hotKeys.version === 0 && this.#shared.size === 0) return;
    const { epoch = 0 } = this.#member.shard ?? {};
    if (epoch !== this.#epoch) this.#shared.clear();
    this.#epoch = epoch;
    hotKeys.copies = this.#copies();
    const hot = new Set<string>();
    if (hotKeys.copies > 1) for (const key of hotKeys.list()) if (this.#isWorthIt(key)) hot.add(key.key);
    const { offset, confirmed } = this.#member;
    for (const key of hot) {
      const shared = this.#shared.get(key);
      if (shared === undefined) this.#shared.set(key, { offset, endsMs: Number.POSITIVE_INFINITY });
      else shared.endsMs = Number.POSITIVE_INFINITY;
    }
    const readable: string[] = [];
    for (const [key, shared] of this.#shared) {
      if (hot.has(key)) {
        if (confirmed >= shared.offset) readable.push(key);
        continue;
      }
      shared.endsMs = Math.min(shared.endsMs, nowMs + LINGER_MS);
      if (nowMs >= shared.endsMs) this.#shared.delete(key);
    }
    this.#tell(readable);
  }

  /** How many nodes answer reads of hot keys: only this one if no client asks the others. */
  #copies(): number {
    const { role, followers } = this.#member;
    if (role !== 'primary' || this.#clients.sessions.size === 0) return 1;
    return 1 + followers.filter(({ isInSync }) => isInSync).length;
  }

  /** Each write waits, so the key must be read more often than it is written. A cluster has one database. */
  #isWorthIt({ db, key, reads, writes }: ReadKey): boolean {
    if (db !== 0 || key.length > MAX_KEY_LENGTH) return false;
    const isShared = this.#shared.get(key)?.endsMs === Number.POSITIVE_INFINITY;
    return isShared ? 2 * reads * this.#node.hotKeys.copies >= writes : reads >= writes;
  }

  #tell(keys: readonly string[]): void {
    const before = this.#told;
    if (keys.length !== before.length || keys.some((key, at) => key !== before[at])) {
      this.#told = keys;
      this.#informed = new WeakSet();
    } else if (keys.length === 0) return;
    const { limits, outbox } = this.#node;
    const bytes = keys.reduce((sum, key) => sum + 16 + key.length, 64);
    for (const session of [...this.#clients.sessions]) {
      if (this.#informed.has(session)) continue;
      this.#informed.add(session);
      if (session.protocol !== 3 || !limits.admitsPush(session, bytes)) continue;
      const out = outbox.push(session);
      out.push(2);
      out.bulkText('copies');
      out.array(keys.length);
      for (const key of keys) out.bulkText(key);
    }
  }
}

/**
 * Lets clients read hot keys from all copies of their shard: chooses the keys, and tells the clients. SharedKeys decides
 * from when a key may be read there, and which writes wait for the replicas.
 *
 * The clients are those that asked for topologies (CLUSTER TOPOLOGY PUSH). They get a push [copies, keys] with all such
 * keys of this primary whenever these change.
 */
import { SharedKeys } from '../../../cluster/index.js';
import { CommandKeys, type Request } from '../../../resp/index.js';
import type { HotKey } from '../../../store/index.js';
import type { Clock } from '../../config/options.js';
import type { Limits } from '../../connection/limits.js';
import type { Outbox } from '../../connection/outbox.js';
import type { Session } from '../../connection/session.js';
import type { CommandTraits } from '../../dispatch/command-traits.js';
import type { ClusterMember } from '../cluster-member.js';
import type { TopologySubscribers } from './topology-subscribers.js';

/** Longer keys are read from the primary alone. */
const MAX_KEY_LENGTH = 1_024;

export interface CopyReadsNode {
  readonly clock: Clock;
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly hotKeys: {
    copies: number;
    list(): readonly ReadKey[];
  };
}

/** Rates are those at this node. */
type ReadKey = Pick<HotKey, 'db' | 'key' | 'reads' | 'writes'>;

export class CopyReads {
  readonly #node: CopyReadsNode;
  readonly #member: ClusterMember;
  readonly #clients: Pick<TopologySubscribers, 'sessions'>;
  readonly #keys = new CommandKeys();
  readonly #shared = new SharedKeys();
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
    this.#shared.tookOver(this.#node.clock.monotonicMs());
  }

  /** Whether the reply to a write must wait for the replicas, since clients read one of its keys there. */
  mustWait({ spec }: CommandTraits, request: Request): boolean {
    if (!this.#shared.mayWait) return false;
    const count = this.#keys.locate(spec, request);
    for (let k = 0; k < count; k++)
      if (this.#shared.mustWait(request.text(this.#keys.arguments[k]))) return true;
    return false;
  }

  /** Must be called about ten times a second. */
  update(): void {
    const { hotKeys, clock } = this.#node;
    hotKeys.copies = this.#copies();
    const hot = new Set<string>();
    if (hotKeys.copies > 1) for (const key of hotKeys.list()) if (this.#isWorthIt(key)) hot.add(key.key);
    const { shard, offset, confirmed } = this.#member;
    this.#tell(
      this.#shared.update(hot, { epoch: shard?.epoch ?? 0, offset, confirmed }, clock.monotonicMs()),
    );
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
    return this.#shared.isHot(key) ? 2 * reads * this.#node.hotKeys.copies >= writes : reads >= writes;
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

/**
 * Lets clients read hot keys from the replicas of their shard. This class chooses the keys and notifies the clients.
 * `SharedKeys` decides when a key becomes readable on replicas, and which writes must wait for them.
 *
 * Only clients that subscribe to the topology (CLUSTER TOPOLOGY PUSH) are notified. Whenever the set of keys changes,
 * they receive a push [copies, keys] that lists all such keys of this primary.
 */
import { SharedKeys } from '../../../cluster/index.js';
import { CommandKeys, type Request } from '../../../resp/index.js';
import type { HotKey } from '../../../store/index.js';
import type { CommandTraits } from '../../command-facts/command-traits.js';
import type { Clock } from '../../config/options.js';
import type { Limits } from '../../connection/limits.js';
import type { Outbox } from '../../connection/outbox.js';
import type { Session } from '../../connection/session.js';
import type { ClusterMember } from '../cluster-member.js';
import type { TopologySubscribers } from './topology-subscribers.js';

/** Longer keys are read only from the primary. */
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

/** A key with its rates of reads and writes at this node. */
type ReadKey = Pick<HotKey, 'db' | 'key' | 'reads' | 'writes'>;

export class CopyReads {
  readonly #node: CopyReadsNode;
  readonly #member: ClusterMember;
  readonly #clients: Pick<TopologySubscribers, 'sessions'>;
  readonly #keys = new CommandKeys();
  readonly #shared = new SharedKeys();
  /** The current list of keys for clients, and the clients that have already received it. */
  #told: readonly string[] = [];
  #informed = new WeakSet<Session>();

  constructor(node: CopyReadsNode, member: ClusterMember, clients: Pick<TopologySubscribers, 'sessions'>) {
    this.#node = node;
    this.#member = member;
    this.#clients = clients;
  }

  /** The number of keys that clients may read from replicas now. */
  get keyCount(): number {
    return this.#told.length;
  }

  /** Must be called when this node has replaced another primary. */
  tookOver(): void {
    this.#shared.tookOver(this.#node.clock.monotonicMs());
  }

  /** Returns whether clients may read one of the write's keys from replicas, so that its reply must wait for them. */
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

  /** Returns how many nodes answer reads of hot keys. This is 1 if no client would ask a replica. */
  #copies(): number {
    const { role, followers } = this.#member;
    if (role !== 'primary' || this.#clients.sessions.size === 0) return 1;
    return 1 + followers.filter(({ isInSync }) => isInSync).length;
  }

  /**
   * Every write of such a key must wait, so it has to be read more often than written. A cluster has only database 0.
   */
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
      const visible = keys.filter((key) => session.user.maySee(key));
      out.array(visible.length);
      for (const key of visible) out.bulkText(key);
    }
  }
}

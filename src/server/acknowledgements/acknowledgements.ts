/**
 * Applies the rule for which replies must wait (cluster/reply-wait-rule.ts) to the commands that a node has executed.
 * This class classifies each write, asks the rule whom the reply waits for, and passes the result to held-replies.ts.
 * The reply to EXEC waits for everything that any command of its transaction would wait for.
 *
 * The reply to a script waits like a delete of all keys that the script has used, even if it has only read them. Otherwise,
 * a script that finds a key missing could be acknowledged while another client's delete of that key can still be undone.
 *
 * A standalone node has no replicas, so it uses this class only while near caches may hold read leases. A client that
 * changes a key does not wait for its own near cache, because it reads the push before it reads the acknowledgement.
 */
import { type ReadLeases, replyWaitRule, type WriteKind } from '../../cluster/index.js';
import { CommandKeys, type Request } from '../../resp/index.js';
import type { Store } from '../../store/index.js';
import type { ClusterMember } from '../cluster/cluster-member.js';
import type { CopyReads } from '../cluster/serving/hot-key-replica-reads.js';
import { type CommandTraits, Trait } from '../command-facts/command-traits.js';
import { changesData, removesByOption, setsIfAbsent } from '../command-facts/data-changes.js';
import type { Config } from '../config/config.js';
import { NodeMode, type Session } from '../connection/session.js';
import { hasWildcardToken } from '../dispatch/lease-tokens.js';
import type { Leases } from '../keyspace/lease-sessions.js';
import type { DeleteDelays } from './delete-delays.js';
import { HeldReplies, type HeldRepliesNode, NO_HOLDER, NO_REPLICA } from './held-replies.js';

/** How often to check whether a read lease that a reply waits for has expired. */
const LOOK_MS = 10;

/** A transaction or script with more keys than this waits as if it had changed all keys. */
const MOST_KEYS = 10_000;
const MINUS = 0x2d;

/** Commands whose arguments are tags. The readers of a tag are notified like the readers of a key. */
const changesTags: ReadonlySet<string> = new Set(['lease.deltag', 'lease.expiretag']);

export interface AcknowledgementsNode extends HeldRepliesNode {
  readonly config: Pick<Config, 'ackWrites'>;
  readonly store: Pick<Store, 'loadedValueChanges'>;
  readonly readLeases: ReadLeases;
  readonly deleteDelays: Pick<DeleteDelays, 'look'>;
  readonly leases: Pick<Leases, 'table'>;
  readonly gate: { readonly copyReads: CopyReads } | undefined;
  /** The monotonic time of the last tick. */
  readonly tickMs: number;
  modes: number;
  beginEvent(session: undefined): void;
  endEvent(): void;
}

/** The bits that say what a reply waits for, besides the near caches that every write waits for. */
const Wait = { REPLICAS: 1, ALL_NEAR_CACHES: 2 } as const;
const INVALIDATION = Wait.REPLICAS | Wait.ALL_NEAR_CACHES;

/** What the reply to a transaction or script must wait for, given its commands that have run so far. */
interface TransactionWaits {
  hasWrites: boolean;
  /** The bits of `Wait`. */
  waits: number;
  /** The keys that near caches must drop, or undefined for all keys. */
  keys: string[] | undefined;
}

const noWaits = (): TransactionWaits => ({
  hasWrites: false,
  waits: 0,
  keys: [],
});

export class Acknowledgements {
  readonly held: HeldReplies;
  readonly #node: AcknowledgementsNode;
  /** Undefined on a standalone node. */
  readonly #member: ClusterMember | undefined;
  readonly #keys = new CommandKeys();
  #inExec = noWaits();
  /** The value of `store.loadedValueChanges` after the previous write. */
  #loadedValueChanges = 0;
  /** The replication offset by which the replicas have every change and removal of a value of the library. */
  #loadedChangeOffset = NO_REPLICA;
  #isDue = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(node: AcknowledgementsNode, member?: ClusterMember) {
    this.#node = node;
    this.#member = member;
    node.readLeases.onSettled = () => {
      this.#isDue = true;
    };
    this.held = new HeldReplies(member ?? alone, node);
  }

  /** Must be called when this node becomes a primary, receives slots, or starts as a standalone node. */
  begin(): void {
    const nowMs = this.#node.clock.monotonicMs();
    this.#node.readLeases.begin(nowMs);
    this.#node.leases.table.barriers.takeOver(nowMs);
    this.#node.modes |= NodeMode.HOLDS_REPLIES;
    this.#loadedValueChanges = this.#node.store.loadedValueChanges;
    this.#loadedChangeOffset = Math.min(this.#loadedChangeOffset, this.#member?.offset ?? NO_REPLICA);
  }

  /** True if a near cache has confirmed something since the last `release`, so that a held reply may be ready. */
  get isDue(): boolean {
    return this.#isDue;
  }

  release(): void {
    this.#isDue = false;
    this.held.release();
  }

  /** Called regularly. Stops a standalone node from checking its replies once no near cache can hold a read lease. */
  tick(): void {
    const { readLeases, clock } = this.#node;
    const mayWait = this.#member !== undefined || readLeases.hasHolders || this.held.isWaiting;
    if (!mayWait && !readLeases.mustWait(clock.monotonicMs())) this.#node.modes &= ~NodeMode.HOLDS_REPLIES;
  }

  /** Called after a command has been executed. Its reply starts at position `from` in the session's output. */
  executed(session: Session, command: CommandTraits, request: Request, from: number): void {
    if ((command.flags & (Trait.EXECUTES | Trait.RUNS_SCRIPT)) !== 0) {
      // A script in a transaction is acknowledged together with that transaction.
      if (session.inExec) return;
      const { hasWrites, waits, keys } = this.#inExec;
      this.#inExec = noWaits();
      if (hasWrites) this.#mark(session, from, waits, keys);
      return;
    }
    const { readLeases, tickMs } = this.#node;
    // The time of the last tick is precise enough here, and saves reading the clock.
    const mayBeNear = readLeases.mustWait(tickMs);
    if ((!mayBeNear && this.#member === undefined) || !changesData(command, request)) return;
    this.#noteLoadedChanges();
    const kind = kindOf(command, request);
    const { replicas, nearCaches } = replyWaitRule.waitsFor(kind, this.#node.config.ackWrites);
    const waitsForReplicas =
      replicas === 'if-readable' ? this.#isReadable(command, request) : replicas === 'always';
    const waits = (waitsForReplicas ? Wait.REPLICAS : 0) | (nearCaches === 'all' ? Wait.ALL_NEAR_CACHES : 0);
    const keys = mayBeNear && nearCaches !== 'none' ? this.#keysOf(command, request) : NO_KEYS;
    if (session.inExec) this.#add(waits, keys);
    // A single command that fails has written nothing.
    else if (session.out.block.bytes[from] !== MINUS) this.#mark(session, from, waits, keys);
  }

  #noteLoadedChanges(): void {
    const changes = this.#node.store.loadedValueChanges;
    if (changes === this.#loadedValueChanges) return;
    this.#loadedValueChanges = changes;
    this.#loadedChangeOffset = this.#member?.offset ?? NO_REPLICA;
  }

  /**
   * Returns true if clients may read an older value of the key from a replica. The key may be missing or plain here while a
   * replica still has a loaded value, so it is enough that any such change is unconfirmed.
   */
  #isReadable(command: CommandTraits, request: Request): boolean {
    if (this.#member === undefined) return false;
    return (
      this.#member.confirmed < this.#loadedChangeOffset ||
      this.#node.gate?.copyReads.mustWait(command, request) === true
    );
  }

  /** Called before a script that is not declared read-only. */
  beginScript(): void {
    if ((this.#node.modes & NodeMode.HOLDS_REPLIES) !== 0) this.#add(INVALIDATION, NO_KEYS);
  }

  /** Called after each command of such a script. Its writes have already been passed to `executed`. */
  usedByScript(command: CommandTraits, request: Request): void {
    const { readLeases, tickMs, modes } = this.#node;
    const readsKeys = (command.flags & Trait.READS_KEYS) !== 0;
    if (readsKeys && (modes & NodeMode.HOLDS_REPLIES) !== 0 && readLeases.mustWait(tickMs))
      this.#add(INVALIDATION, this.#keysOf(command, request));
  }

  #add(waits: number, keys: readonly string[] | undefined): void {
    const all = this.#inExec;
    all.hasWrites = true;
    all.waits |= waits;
    if (keys === undefined || (all.keys?.length ?? 0) + keys.length > MOST_KEYS) all.keys = undefined;
    else for (const key of keys) all.keys?.push(key);
  }

  /** Returns the keys or tags of the command, or undefined if it may concern all keys, as FLUSHALL and SCAN do. */
  #keysOf(command: CommandTraits, request: Request): readonly string[] | undefined {
    const keys: string[] = [];
    if (changesTags.has(command.name)) {
      for (let i = 1; i < request.count; i++) keys.push(request.text(i));
    } else {
      if (command.spec.keys === undefined) return undefined;
      const count = this.#keys.locate(command.spec, request);
      for (let k = 0; k < count; k++) keys.push(request.text(this.#keys.arguments[k]));
    }
    return keys;
  }

  #mark(session: Session, from: number, waits: number, keys: readonly string[] | undefined): void {
    const { readLeases, clock } = this.#node;
    const isBrief = (waits & Wait.ALL_NEAR_CACHES) === 0;
    const waitsForReplicas = (waits & Wait.REPLICAS) !== 0;
    const holders = keys?.length === 0 ? NO_HOLDER : readLeases.waitFor(keys, clock.monotonicMs(), isBrief);
    if (holders !== NO_HOLDER) this.#timer ??= setInterval(this.#look, LOOK_MS).unref();
    const member = this.#member;
    if (member === undefined && holders === NO_HOLDER) return;
    if (waitsForReplicas) member?.flushSoon();
    this.held.mark(
      session,
      from,
      member !== undefined && waitsForReplicas ? member.offset : NO_REPLICA,
      holders,
    );
  }

  readonly #look = (): void => {
    const node = this.#node;
    node.beginEvent(undefined);
    this.release();
    node.endEvent();
    node.deleteDelays.look();
    if (this.held.isWaiting) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  };
}

/** Classifies a command that changes data. */
function kindOf(command: CommandTraits, request: Request): WriteKind {
  const { flags } = command;
  if ((flags & Trait.TAKES_AWAY) !== 0 || removesByOption(command, request)) return 'invalidation';
  if ((flags & Trait.ADDS) === 0) return setsIfAbsent(command, request) ? 'lock' : 'plain';
  // `LEASE.FILL key *` stores a value after a database write, so the older value must not be read anywhere afterwards.
  return hasWildcardToken(request) ? 'invalidation' : 'fill';
}

const NO_KEYS: readonly string[] = [];
const alone = { holdsLease: () => true, confirmed: Number.POSITIVE_INFINITY };

/**
 * Decides what the reply to a write waits for, besides the write lease:
 *
 *                                          replicas in sync             near caches that may have the key
 *   removes something, LEASE.FILL key *    yes                          yes
 *   LEASE.FILL with a token                no                           no: this value is as good
 *   other writes                           with --ack-writes replica,   those that are known
 *                                          or if they are asked for the key (hot-key-replica-reads.ts)
 *
 * At the beginning of an epoch, and of a lone node, it is not known which near caches have what. So everything that
 * removes something waits until their leases are over. Other writes wait only for near caches that have read here.
 *
 * A lone node has no replicas, and asks this class only while near caches have read leases. A client that changes a key
 * does not wait for its own near cache: it reads the push before it can learn of the acknowledgement.
 */
import type { ReadLeases } from '../../../cluster/index.js';
import { CommandKeys, type Request } from '../../../resp/index.js';
import { storesWithoutLease } from '../../commands/data/lease-tokens.js';
import type { Config } from '../../config/config.js';
import { NodeMode, type Session } from '../../connection/session.js';
import { type CommandTraits, Trait } from '../../dispatch/command-traits.js';
import type { ClusterMember } from '../cluster-member.js';
import { changesData, removesByOption } from './data-changes.js';
import { HeldReplies, type HeldRepliesNode, NO_HOLDER, NO_REPLICA } from './held-replies.js';
import type { CopyReads } from './hot-key-replica-reads.js';

/** How often to check whether waits have ended by time. */
const LOOK_MS = 10;

/** Commands whose arguments are tags. The readers of a tag are told like those of a key. */
const changesTags: ReadonlySet<string> = new Set(['lease.deltag', 'lease.expiretag']);

export interface AcknowledgementsNode extends HeldRepliesNode {
  readonly config: Pick<Config, 'ackWrites'>;
  readonly readLeases: ReadLeases;
  readonly gate: { readonly copyReads: CopyReads } | undefined;
  /** When the last tick was. */
  readonly tickMs: number;
  modes: number;
  beginEvent(session: undefined): void;
  endEvent(): void;
}

/** What the commands of an EXEC have done so far. */
interface Changes {
  isAny: boolean;
  removes: boolean;
  waits: boolean;
  /** Undefined: all. */
  keys: string[] | undefined;
}

const nothing = (): Changes => ({ isAny: false, removes: false, waits: false, keys: [] });

export class Acknowledgements {
  readonly held: HeldReplies;
  readonly #node: AcknowledgementsNode;
  /** Undefined on a lone node. */
  readonly #member: ClusterMember | undefined;
  readonly #keys = new CommandKeys();
  #inExec = nothing();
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

  /** This node became primary, or starts alone. */
  begin(): void {
    this.#node.readLeases.begin(this.#node.clock.monotonicMs());
    this.#node.modes |= NodeMode.HOLDS_REPLIES;
  }

  /** Whether a held reply may be sent now. */
  get isDue(): boolean {
    return this.#isDue;
  }

  release(): void {
    this.#isDue = false;
    this.held.release();
  }

  /** Called regularly. */
  tick(): void {
    const { readLeases, clock } = this.#node;
    const mayWait = this.#member !== undefined || readLeases.hasHolders || this.held.isWaiting;
    if (!mayWait && !readLeases.mustWait(clock.monotonicMs())) this.#node.modes &= ~NodeMode.HOLDS_REPLIES;
  }

  /** Called after execution. The reply starts at `from` in the output. */
  executed(session: Session, command: CommandTraits, request: Request, from: number): void {
    if ((command.flags & Trait.EXECUTES) !== 0) {
      const { isAny, removes, waits, keys } = this.#inExec;
      this.#inExec = nothing();
      if (isAny) this.#mark(session, from, removes, waits, keys);
      return;
    }
    const { readLeases, tickMs } = this.#node;
    // The last tick is exact enough, and costs nothing.
    const mayBeNear = readLeases.mustWait(tickMs);
    if ((!mayBeNear && this.#member === undefined) || !changesData(command, request)) return;
    const removes = this.#takesAway(command, request);
    const waits = removes || this.#waitsForReplicas(command, request);
    // A near value stays as good as one that is loaded.
    const isLoaded = !removes && (command.flags & Trait.ADDS) !== 0;
    const keys = mayBeNear && !isLoaded ? this.#keysOf(command, request) : NONE;
    if (!session.inExec) {
      this.#mark(session, from, removes, waits, keys);
      return;
    }
    const all = this.#inExec;
    all.isAny = true;
    all.removes ||= removes;
    all.waits ||= waits;
    if (keys === undefined) all.keys = undefined;
    else for (const key of keys) all.keys?.push(key);
  }

  /** A value that is stored after a database write counts, too: the older one must not be read anywhere afterwards. */
  #takesAway(command: CommandTraits, request: Request): boolean {
    const { flags } = command;
    if ((flags & Trait.TAKES_AWAY) !== 0 || removesByOption(command, request)) return true;
    return (flags & Trait.ADDS) !== 0 && storesWithoutLease(request);
  }

  #waitsForReplicas(command: CommandTraits, request: Request): boolean {
    if ((command.flags & Trait.ADDS) !== 0) return false;
    const { config, gate } = this.#node;
    return config.ackWrites === 'replica' || gate?.copyReads.mustWait(command, request) === true;
  }

  /** Undefined: all. */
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

  #mark(
    session: Session,
    from: number,
    removes: boolean,
    waits: boolean,
    keys: readonly string[] | undefined,
  ): void {
    const { readLeases, clock } = this.#node;
    const holders = keys?.length === 0 ? NO_HOLDER : readLeases.waitFor(keys, clock.monotonicMs(), !removes);
    if (holders !== NO_HOLDER) this.#timer ??= setInterval(this.#look, LOOK_MS).unref();
    const member = this.#member;
    if (member === undefined && holders === NO_HOLDER) return;
    if (waits) member?.flushSoon();
    this.held.mark(session, from, member !== undefined && waits ? member.offset : NO_REPLICA, holders);
  }

  readonly #look = (): void => {
    const node = this.#node;
    node.beginEvent(undefined);
    this.release();
    node.endEvent();
    if (this.held.isWaiting) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  };
}

const NONE: readonly string[] = [];
const alone = { holdsLease: () => true, confirmed: Number.POSITIVE_INFINITY };

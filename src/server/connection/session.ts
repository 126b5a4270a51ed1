/**
 * The state of one client connection. Behavior is elsewhere: intake.ts reads, dispatch.ts executes, outbox.ts writes.
 *
 *   socket --bytes--> reader --request--> dispatch --> handler --reply--> out --bytes--> socket
 *
 * - All fields exist from the start, so that the hot path stays monomorphic.
 * - `modes` is 0 for an ordinary session, so dispatch tests one number.
 * - An idle connection owns no output buffer: `out` is then the shared writer `outbox.idle`.
 */
import type { Socket } from 'node:net';
import { addressText, Block } from '../../base/index.js';
import type { Confirmations } from '../../cluster/index.js';
import type { ReplyWriter, Request, RequestReader } from '../../resp/index.js';
import { LeaseClient } from '../../store/index.js';
import type { User } from '../acl/user.js';
import type { CommandTraits } from '../command-facts/command-traits.js';
import type { Transaction } from '../dispatch/transaction-queue.js';
import type { WorkMeter } from '../work-meter.js';
import type { Wire } from './wire.js';

/** For special handling in dispatch: bits of `Session.modes`. */
export const Mode = {
  UNAUTHENTICATED: 1,
  TRANSACTION: 2,
  /** RESP2 with at least one subscription: few commands are allowed. */
  SUBSCRIBED: 4,
  /** CLIENT REPLY OFF or SKIP. */
  MUTED: 8,
  /** CLIENT TRACKING ON without BCAST. */
  TRACKING: 16,
  MONITOR: 32,
  /** CLIENT TRACKING ON BCAST. */
  BROADCAST: 128,
  /** CLIENT NO-TOUCH: reads do not change the order of eviction. */
  NO_TOUCH: 64,
  /** Receives invalidations of another client. */
  REDIRECTED_TO: 256,
  /** Its user may not do everything, so each request is checked. */
  RESTRICTED: 512,
} as const;

/** The same for all sessions: bits of the node's `modes`. Both can be tested as one number. */
export const NodeMode = {
  PAUSED: 65_536,
  MONITORED: 131_072,
  MEASURE_ALL: 262_144,
  /** Replies to writes may have to wait: in a cluster, and while near caches have read leases. */
  HOLDS_REPLIES: 524_288,
} as const;

/** Why requests wait: bits of `Session.holds`. */
export const Hold = {
  /** The client has to read first. */
  OUTPUT: 1,
  BLOCKED: 2,
  /** CLIENT PAUSE, or a write that waits for the cluster. */
  PAUSED: 4,
  CLOSING: 8,
  /** Other clients are served first. */
  TURN: 16,
} as const;

export interface BlockedCommand {
  /** Monotonic ms. */
  readonly deadlineMs: number;
  /** Its reply is dropped. */
  readonly isMuted: boolean;
  /** Writes the reply after the deadline. */
  timeOut(session: Session): void;
  /** Returns false if it must still wait, else writes the reply. */
  askAgain?(): boolean;
}

/** SKIP drops only the next reply. */
export const ReplyMode = { ON: 0, OFF: 1, SKIP: 2 } as const;
export type ReplyMode = (typeof ReplyMode)[keyof typeof ReplyMode];

export function muteReplies(session: Session, mode: ReplyMode): void {
  session.replyMode = mode;
  session.modes |= Mode.MUTED;
}

/** Which replies in `out` must wait: see server/acknowledgements/held-replies.ts. */
export interface ReplyMarks {
  /** Memory beyond the initial capacity. */
  readonly bytes: number;
  /** The reply at `from` to `to` waits until replicas have this offset, and near caches have dropped its keys. */
  add(from: number, to: number, offset: number, holders: number): void;
  /** How much of the output may be sent. The caller sends it at once. */
  sendable(out: ReplyWriter): number;
  /** The first `bytes` of the output were sent. */
  moved(bytes: number): void;
  /** Some output stays unsent. */
  lingers(): void;
  clear(): void;
}

/** For a client that gets acknowledgements as pushes: see server/acknowledgements/pushed-acks.ts. */
export interface PushedAckCounts {
  /** The number of the last acknowledgement. */
  last: number;
  waiting: number;
}

export const NO_BLOCK = Block.ofLength(0);

export interface WatchedKeys {
  /** See `watchId`. */
  readonly ids: Set<string>;
  broken: boolean;
  bytes: number;
}

export interface Subscriptions {
  readonly channel: Set<string>;
  readonly pattern: Set<string>;
  readonly shard: Set<string>;
  bytes: number;
}

export interface TrackingOptions {
  readonly broadcast: boolean;
  readonly optIn: boolean;
  readonly optOut: boolean;
  readonly noLoop: boolean;
  /** The client that receives the invalidations; 0: this one. */
  readonly redirect: number;
}

export interface TrackingState extends TrackingOptions {
  /** '': every key. */
  readonly prefixes: Set<string>;
  bytes: number;
  /** The argument of CLIENT CACHING, until the next command has run. */
  caching: 'yes' | 'no' | 'nolease' | undefined;
  brokenRedirect: boolean;
  /** Which invalidations the client has read. It is undefined until the client sends a count or uses KEEP. */
  confirmations: Confirmations | undefined;
}

export class SessionLeases extends LeaseClient {
  readonly session: Session;
  blocked: { readonly command: BlockedCommand; readonly db: number; readonly key: string } | undefined;

  constructor(session: Session) {
    super();
    this.session = session;
  }
}

/** Only commands use the node: see `CommandSession`. */
export class Session<Node = unknown, Command = CommandTraits> {
  readonly node: Node;
  /** Counts up from 1. */
  readonly id: number;
  readonly socket: Socket;
  readonly wire: Wire;
  readonly reader: RequestReader;
  out: ReplyWriter;
  protocol: 2 | 3 = 2;
  db = 0;
  /** The user `default` until the client logs in. */
  user: User;
  /** Bits of `Mode`. */
  modes = 0;
  /** Bits of `Hold`. */
  holds = 0;
  /** How often other clients were served before all its requests were executed. */
  turns = 0;

  // Output
  /** Bytes that the kernel has not taken yet. */
  inFlightBytes = 0;
  inFlight: Block = NO_BLOCK;
  /** Replies to writes that may have to wait. */
  marks: ReplyMarks | undefined = undefined;
  pushedAcks: PushedAckCounts | undefined = undefined;
  /** Its output is sent by the next flush of the outbox. */
  dirty = false;
  /** No command is in the middle of writing to this dirty session, so its output may be sent before the flush. */
  isOutputComplete = false;
  inputEnded = false;
  closeAfterReply = false;
  /** For pushes while replies are muted. */
  unmuted: ReplyWriter | undefined = undefined;
  /** For pushes during EXEC. */
  deferred: ReplyWriter | undefined = undefined;
  replyMode: ReplyMode = ReplyMode.ON;
  /** When the soft output limit was first exceeded, in monotonic ms; 0: it is not. */
  softLimitSinceMs = 0;
  /** What this client takes of the limit over all clients. */
  accountedBytes = 0;

  // Features
  transaction: Transaction<Command> | undefined = undefined;
  watched: WatchedKeys | undefined = undefined;
  subscriptions: Subscriptions | undefined = undefined;
  tracking: TrackingState | undefined = undefined;
  /** Invalidations that were sent to this connection, for LEASE.PUSHES. */
  invalidations = 0;
  /** True after LEASE.TAGS ON. */
  listsTags = false;
  /** It is set by LEASE.MARKS. */
  markReports: { readonly cache: string; readonly isOfRing: boolean } | undefined = undefined;
  leases: SessionLeases | undefined = undefined;
  blocked: BlockedCommand | undefined = undefined;
  /** The request that CLIENT PAUSE delays. */
  postponed: Request | undefined = undefined;
  /** True during EXEC and during a script. Commands never block then. */
  inExec = false;
  /** True during a transaction that began while the node had memory. Its scripts are then not refused for lack of it. */
  mayExceedMemory = false;
  /** During EXEC and during a script, measures the work of all their commands, which share one time limit. */
  work: WorkMeter | undefined = undefined;
  /** During a script, the position in `out` at which the script's replies begin; otherwise -1. */
  scriptFrom = -1;

  // For CLIENT LIST
  name = '';
  libName = '';
  libVersion = '';
  readonly address: string;
  readonly localAddress: string;
  readonly connectedAtMs: number;
  lastActiveMs: number;
  receivedBytes = 0;
  lastCommand: Command | undefined = undefined;
  noEvict = false;
  /** The client sent READONLY, so a replica serves its reads. */
  readOnly = false;
  closed = false;
  /** The client never authenticated. */
  needsPassword = false;
  /** The hash of the password with which the client logged in. */
  passwordDigest: Buffer | undefined = undefined;
  /** That password is not the first one of its user, or not one of its passwords any more. */
  usesSecondaryPassword = false;

  constructor(
    node: Node,
    nowMs: number,
    id: number,
    socket: Socket,
    wire: Wire,
    reader: RequestReader,
    idleWriter: ReplyWriter,
    user: User,
  ) {
    this.node = node;
    this.id = id;
    this.socket = socket;
    this.wire = wire;
    this.reader = reader;
    this.out = idleWriter;
    this.user = user;
    this.address = endpoint(socket.remoteAddress, socket.remotePort);
    this.localAddress = endpoint(socket.localAddress, socket.localPort);
    this.connectedAtMs = nowMs;
    this.lastActiveMs = this.connectedAtMs;
  }
}

function endpoint(address: string | undefined, port: number | undefined): string {
  if (address === undefined) return '?:0';
  if (address.startsWith('::ffff:')) return `${address.slice('::ffff:'.length)}:${port}`;
  return addressText(address, port ?? 0);
}

/**
 * Limits what clients may take of the node's memory and time.
 *
 *   limit                          | of                                 | at the limit
 *   -------------------------------|------------------------------------|------------------------------
 *   outputPauseBytes               | one client's unsent output         | its requests wait
 *   half of the backlog            | writes not yet sent to replicas    | writes wait
 *   client-output-buffer-limit     | unsent output, by class            | closed
 *   client-query-buffer-limit      | one client's unexecuted input      | closed
 *   maxmemory-clients              | input, output and state of all     | the largest client is closed
 *   timeout, authTimeoutMs         | idle time                          | closed
 *
 * Before authentication the limits are lower. The sum over all clients is updated with each change. A reply that can be
 * much larger than its request is also checked while it is built: see `admitsReply`.
 */
import type { Config } from '../config/config.js';
import type { Log, OutputLimit, ResolvedNodeOptions } from '../config/options.js';
import type { Stats } from '../observe/stats.js';
import { OutputOverflow, type OutputOwner, outputBytes, unsentBytes } from './outbox.js';
import { Hold, Mode, type Session } from './session.js';
import type { SessionTable } from './session-table.js';

const UNAUTHENTICATED_OUTPUT_BYTES = 16 * 1024;
/** The limit of pushes to a client whose class has none: a writer must still hold them. */
const MAX_PUSHED_BYTES = 512 * 1024 * 1024;
const UNAUTHENTICATED_QUERY_BYTES = 1024 * 1024;
/**
 * Input that is read from a client whose requests wait, at most half of the query limit. Many clients send a whole
 * pipeline before they read, and a closed connection is noticed only while reading.
 */
const WAITING_INPUT_BYTES = 64 * 1024 * 1024;
/**
 * The resident memory of a process grows by about this much for each idle connection, without and with TLS. The figure
 * for TLS is that of Node.js 26. On Node.js 20, it is 37 KB.
 */
const CONNECTION_BYTES = 8 * 1024;
const TLS_CONNECTION_BYTES = 56 * 1024;
/** Less output is checked only when it is sent, since the kernel may take all of it at once. */
const UNCHECKED_REPLY_BYTES = 1024 * 1024;

export interface LimitsNode {
  readonly config: Config;
  readonly options: { readonly authTimeoutMs: number };
  readonly log: Log;
  readonly stats: Stats;
  readonly scripts: { readonly maxBytes: number };
  readonly sessions: SessionTable;
  readonly intake: { resume(session: Session): void };
  readonly tickMs: number;
}

export class Limits implements OutputOwner {
  /** Memory of all clients, without that of idle sessions. */
  clientsBytes = 0;
  readonly #node: LimitsNode;

  constructor(node: LimitsNode) {
    this.#node = node;
  }

  get maxClientsBytes(): number {
    return this.#node.config.maxClientsBytes;
  }

  outputGrew(session: Session): void {
    const unsent = unsentBytes(session);
    if (this.#exceedsOutput(session, unsent)) {
      this.#node.stats.outputLimitCloses++;
      this.#closeFor(session, 'its unsent output exceeds its client-output-buffer-limit', unsent);
      return;
    }
    if (unsent > this.#node.config.outputPauseBytes) session.holds |= Hold.OUTPUT;
    this.account(session);
  }

  outputDrained(session: Session): void {
    session.softLimitSinceMs = 0;
    this.account(session);
    if ((session.holds & Hold.OUTPUT) === 0) return;
    session.holds &= ~Hold.OUTPUT;
    this.#node.intake.resume(session);
  }

  overflowed(session: Session): void {
    this.#closeFor(session, 'the replies to its requests are too large', unsentBytes(session));
  }

  outputFinished(session: Session): void {
    this.#node.sessions.finish(session);
  }

  /** Returns false after closing a client that would exceed its hard limit. */
  admitsPush(session: Session, bytes: number): boolean {
    const { hardBytes } = this.#classLimit(session);
    const unsent = unsentBytes(session) + bytes;
    if (unsent <= (hardBytes === 0 ? MAX_PUSHED_BYTES : hardBytes)) return true;
    this.#node.stats.outputLimitCloses++;
    this.#closeFor(session, 'a message would exceed its client-output-buffer-limit', unsent);
    return false;
  }

  /**
   * Called before `bytes` are added to a reply of many parts. Returns false if the client is closed, as it is when the
   * reply would exceed one of its limits. The caller must then stop writing. No other client is closed meanwhile.
   */
  admitsReply(session: Session, bytes: number): boolean {
    if (session.closed) return false;
    return session.out.length + bytes <= UNCHECKED_REPLY_BYTES || this.#admitsLargeReply(session, bytes);
  }

  #admitsLargeReply(session: Session, bytes: number): boolean {
    const { config, stats, scripts } = this.#node;
    // A script could not receive this reply, and is stopped.
    const scriptBytes = session.scriptFrom < 0 ? 0 : session.out.length + bytes - session.scriptFrom;
    if (scriptBytes > scripts.maxBytes) throw new OutputOverflow(scriptBytes, scripts.maxBytes);
    const { hardBytes } = this.#classLimit(session);
    const unsent = unsentBytes(session) + bytes;
    if (hardBytes !== 0 && unsent > hardBytes) {
      stats.outputLimitCloses++;
      this.#closeFor(
        session,
        `a reply would exceed its client-output-buffer-limit of ${hardBytes} bytes`,
        unsent,
      );
    } else if (config.maxClientsBytes > 0 && !session.noEvict && unsent > config.maxClientsBytes) {
      stats.evictedClients++;
      const reason = `a reply would exceed maxmemory-clients (${config.maxClientsBytes} bytes). Request less at once, or raise the limit`;
      this.#closeFor(session, reason, unsent);
    }
    return !session.closed;
  }

  #exceedsOutput(session: Session, unsent: number): boolean {
    if ((session.modes & Mode.UNAUTHENTICATED) !== 0) return unsent > UNAUTHENTICATED_OUTPUT_BYTES;
    const { hardBytes, softBytes, softSeconds } = this.#classLimit(session);
    if (hardBytes !== 0 && unsent > hardBytes) return true;
    if (softBytes === 0 || unsent <= softBytes) {
      session.softLimitSinceMs = 0;
      return false;
    }
    const now = this.#node.tickMs;
    if (session.softLimitSinceMs === 0) session.softLimitSinceMs = now;
    return now - session.softLimitSinceMs > softSeconds * 1000;
  }

  #classLimit(session: Session): OutputLimit {
    const { normal, replica, pubsub } = this.#node.config.outputLimits;
    // Unlike in Redis: monitors receive the commands of all clients.
    if ((session.modes & Mode.MONITOR) !== 0) return replica;
    return session.subscriptions === undefined ? normal : pubsub;
  }

  /** Called when unexecuted input is left. Returns false if the session was closed for it. */
  inputKept(session: Session): boolean {
    const pending = session.reader.pendingBytes;
    const queued = session.transaction === undefined ? 0 : session.transaction.bytes;
    const isUnauthenticated = (session.modes & Mode.UNAUTHENTICATED) !== 0;
    const most = isUnauthenticated ? UNAUTHENTICATED_QUERY_BYTES : this.#node.config.maxQueryBytes;
    if (pending + queued > most) {
      this.#node.stats.queryLimitCloses++;
      this.#closeFor(session, 'its requests exceed client-query-buffer-limit', pending + queued);
      return false;
    }
    if (session.holds !== 0 && pending > this.#mostWaiting(session, most)) session.socket.pause();
    this.account(session);
    return !session.closed;
  }

  /**
   * How much input is read from a client whose requests wait: none if they wait for the node while all clients together
   * take much memory.
   */
  #mostWaiting({ holds }: Session, most: number): number {
    if (holds === Hold.TURN) return 0;
    const bound = this.#node.config.maxClientsBytes;
    const isMuch = bound > 0 && this.clientsBytes > bound / 4;
    return holds === Hold.PAUSED && isMuch ? 0 : Math.min(WAITING_INPUT_BYTES, most / 2);
  }

  /** Updates the client's share of the sum. */
  account(session: Session): void {
    const bytes = session.closed ? 0 : clientBytes(session);
    this.clientsBytes += bytes - session.accountedBytes;
    session.accountedBytes = bytes;
    const bound = this.#node.config.maxClientsBytes;
    while (bound > 0 && this.clientsBytes > bound) {
      const largest = this.#largest();
      if (largest === undefined) return;
      this.#node.stats.evictedClients++;
      const reason = 'all clients together exceed maxmemory-clients, and this one uses the most memory';
      this.#closeFor(largest, reason, largest.accountedBytes);
    }
  }

  forget(session: Session): void {
    this.clientsBytes -= session.accountedBytes;
    session.accountedBytes = 0;
  }

  #largest(): Session | undefined {
    let largest: Session | undefined;
    for (const session of this.#node.sessions.all()) {
      if (session.noEvict || session.accountedBytes === 0) continue;
      if (largest === undefined || session.accountedBytes > largest.accountedBytes) largest = session;
    }
    return largest;
  }

  closeIdle(): void {
    const { idleTimeoutMs } = this.#node.config;
    const { authTimeoutMs } = this.#node.options;
    const guards = authTimeoutMs > 0;
    const now = this.#node.tickMs;
    for (const session of this.#node.sessions.all()) {
      const silence = now - session.lastActiveMs;
      if (guards && (session.modes & Mode.UNAUTHENTICATED) !== 0 && silence > authTimeoutMs) {
        this.#closeFor(session, 'it did not authenticate in time', silence);
      } else if (idleTimeoutMs > 0 && silence > idleTimeoutMs && mayTimeOut(session)) {
        this.#closeFor(session, 'it was idle for too long', silence);
      } else if (session.softLimitSinceMs !== 0) {
        this.outputGrew(session);
      }
    }
  }

  #closeFor(session: Session, reason: string, amount: number): void {
    this.#node.log.warn(`Disconnected a client because ${reason}.`, {
      client: session.id,
      address: session.address,
      amount,
    });
    this.#node.sessions.close(session);
  }
}

/** Memory of the session, without that of an idle one. */
export function clientBytes(session: Session): number {
  const { reader, marks, postponed, transaction, subscriptions, watched, tracking } = session;
  return (
    reader.pendingCapacity +
    reader.pendingPositionBytes +
    (postponed === undefined ? 0 : postponed.block.bytes.length + postponed.positionBytes) +
    outputBytes(session) +
    (marks === undefined ? 0 : marks.bytes) +
    (transaction === undefined ? 0 : transaction.bytes) +
    (subscriptions === undefined ? 0 : subscriptions.bytes) +
    (watched === undefined ? 0 : watched.bytes) +
    (tracking === undefined ? 0 : tracking.bytes)
  );
}

/** The memory of an idle connection. It is limited by `maxclients`, and does not count towards `maxmemory-clients`. */
export function connectionBytes({ tls }: Pick<ResolvedNodeOptions, 'tls'>): number {
  return tls === undefined ? CONNECTION_BYTES : TLS_CONNECTION_BYTES;
}

function mayTimeOut(session: Session): boolean {
  return (
    session.subscriptions === undefined &&
    (session.modes & Mode.MONITOR) === 0 &&
    (session.holds & Hold.BLOCKED) === 0
  );
}

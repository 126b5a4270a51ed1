import { type Block, byteString } from '../../base/index.js';
import { Kind } from '../../collections/index.js';

/**
 * The codes of the node's own errors. All others are counted together, because a script can begin its error with a key or
 * a value, and the codes become labels of metrics, which need no password.
 */
const errorCodes: ReadonlySet<string> = new Set([
  'CLUSTERDOWN',
  'CROSSSLOT',
  'CUTOFF',
  'ERR',
  'EXECABORT',
  'MOVED',
  'NOAUTH',
  'NOPERM',
  'NOPROTO',
  'NOSCRIPT',
  'NOTBUSY',
  'OOM',
  'READONLY',
  'UNBLOCKED',
  'UNCERTAIN',
  'WRONGPASS',
  'WRONGTYPE',
]);
const OTHER_ERRORS = 'OTHER';
const MAX_KIND_BYTES = 32;
const SPACE = 0x20;
const CR = 0x0d;

export class Stats {
  connections = 0;
  rejectedConnections = 0;
  bytesIn = 0;
  protocolErrors = 0;
  outputLimitCloses = 0;
  stoppedScripts = 0;
  queryLimitCloses = 0;
  evictedClients = 0;
  /** Packages list the keys of a tag in a set or a sorted set, so evicting one can defeat an invalidation. */
  evictedSets = 0;
  evictedSortedSets = 0;
  /** See refused-writes.ts. */
  outOfMemoryWrites = 0;
  fullCollectionWrites = 0;
  lastFullCollection: string | undefined = undefined;
  fullSyncs = 0;
  partialSyncs = 0;
  refusedPartialSyncs = 0;
  leaseGrants = 0;
  leaseWaits = 0;
  leaseFills = 0;
  leaseRefusals = 0;
  /** Requests for a load lease that found no room in the table. */
  leaseOverflows = 0;
  /** A publication counts once for each other node. */
  publicationsSent = 0;
  publicationsReceived = 0;
  publicationsDropped = 0;
  /** The failed logins and TLS handshakes, and the requests that were denied because of their command, key or channel. */
  readonly aclDenials = { auth: 0, command: 0, key: 0, channel: 0, tls: 0 };
  /** The logins with a password that is not the first one of its user. */
  secondaryPasswordLogins = 0;
  /** The reads that clients have served from their near caches, as far as they have reported them. */
  nearCacheHits = 0;
  /** How often a near cache has kept deletes waiting. See acknowledgements/delete-delays.ts. */
  deleteDelays = 0;
  errorReplies = 0;
  readonly errorKinds = new Map<string, number>();
  /** How often clients have sent each command of Redis that a node lacks, by its name in lower case. */
  readonly unsupportedCommands = new Map<string, number>();
  peakMemoryBytes = 0;
  expireCycleMs = 0;
  expireBudgetReached = 0;

  readonly commandRate = new Rate();
  readonly inputRate = new Rate();
  readonly outputRate = new Rate();
  readonly evictionRate = new Rate();
  readonly expiryRate = new Rate();

  /** Called before CONFIG RESETSTAT resets any counter of the node. */
  beforeReset: (() => void) | undefined = undefined;

  /** Counts the error reply `-KIND ...` that begins at `at`. */
  countErrorReply(block: Block, at: number): void {
    const bytes = block.bytes;
    let end = at + 1;
    while (end - at <= MAX_KIND_BYTES && bytes[end] !== SPACE && bytes[end] !== CR) end++;
    this.countError(byteString(block, at + 1, end - at - 1));
  }

  countError(kind: string): void {
    this.errorReplies++;
    const name = errorCodes.has(kind) ? kind : OTHER_ERRORS;
    this.errorKinds.set(name, (this.errorKinds.get(name) ?? 0) + 1);
  }

  countEviction(kind: Kind | undefined): void {
    if (kind === Kind.SET) this.evictedSets++;
    else if (kind === Kind.SORTED_SET) this.evictedSortedSets++;
  }

  reset(): void {
    const { peakMemoryBytes, beforeReset } = this;
    beforeReset?.();
    Object.assign(this, new Stats(), { peakMemoryBytes, beforeReset });
  }
}

/** One per tick: a rate is the mean of 1.6 s, as in Redis. */
const SAMPLES = 16;

export class Rate {
  readonly #samples = new Float64Array(SAMPLES);
  #next = 0;
  #lastCount = 0;
  #lastMs = 0;

  sample(count: number, nowMs: number): void {
    const elapsedMs = nowMs - this.#lastMs;
    if (this.#lastMs > 0 && elapsedMs > 0) {
      this.#samples[this.#next] = Math.max(0, ((count - this.#lastCount) * 1000) / elapsedMs);
      this.#next = (this.#next + 1) % SAMPLES;
    }
    this.#lastCount = count;
    this.#lastMs = nowMs;
  }

  get perSecond(): number {
    return this.#samples.reduce((sum, sample) => sum + sample, 0) / SAMPLES;
  }
}

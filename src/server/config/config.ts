/** The current settings. They start as the options, and CONFIG SET changes some (config-table.ts). */
import { type ClientCapacity, clientCapacity } from '../connection/descriptor-limit.js';
import type { AckWrites, Log, OutputLimits, ResolvedNodeOptions } from './options.js';

const MIB = 1024 * 1024;
/** Enough for a few large values on the smallest node. */
const MIN_CLIENTS_BYTES = 128 * MIB;
const TRACKING_SHARE = 1 / 32;
const MIN_TRACKING_BYTES = MIB;

export class Config {
  readonly capacity: ClientCapacity;
  idleTimeoutMs: number;
  tcpKeepAliveMs: number;
  maxBulkBytes: number;
  maxQueryBytes: number;
  outputPauseBytes: number;
  outputLimits: OutputLimits;
  /** Which nodes must have an overwritten value before the reply. */
  ackWrites: AckWrites;
  /** For how long a node that may lack writes answers reads. */
  maxStaleMs: number;
  /** 0: no limit. */
  maxClientsBytes: number;
  /** If greater than 0, `maxClientsBytes` is this percentage of the memory budget. */
  maxClientsPercent = 0;
  slowlogThresholdUs: number;
  slowlogMaxEntries: number;
  scriptTimeLimitMs: number;
  scriptMaxMemoryBytes: number;
  /** Parameters without effect, by name: config-inert.ts. */
  readonly remembered = new Map<string, string>();
  readonly #log: Log;
  #maxClients = 0;

  constructor(options: ResolvedNodeOptions, maxMemoryBytes: number) {
    this.#log = options.log;
    this.capacity = clientCapacity(options.cluster === undefined ? 'standalone' : 'cluster');
    this.maxClients = options.maxClients;
    this.idleTimeoutMs = options.idleTimeoutMs;
    this.tcpKeepAliveMs = options.tcpKeepAliveMs;
    this.maxBulkBytes = options.maxBulkBytes;
    this.maxQueryBytes = options.maxQueryBytes;
    this.outputPauseBytes = options.outputPauseBytes;
    this.outputLimits = options.outputLimits;
    this.ackWrites = options.ackWrites;
    this.maxStaleMs = options.maxStaleMs === -1 ? Number.POSITIVE_INFINITY : options.maxStaleMs;
    this.maxClientsBytes =
      options.maxClientsBytes === -1 ? defaultClientsBytes(maxMemoryBytes) : options.maxClientsBytes;
    this.slowlogThresholdUs = options.slowlogThresholdUs;
    this.slowlogMaxEntries = options.slowlogMaxEntries;
    this.scriptTimeLimitMs = options.scriptTimeLimitMs;
    this.scriptMaxMemoryBytes = options.scriptMaxMemoryBytes;
  }

  get maxClients(): number {
    return this.#maxClients;
  }

  /** A number that does not fit into the limit on open files is lowered, with a warning. */
  set maxClients(wanted: number) {
    const { clients, descriptors } = this.capacity;
    this.#maxClients = Math.min(wanted, clients);
    if (wanted <= clients) return;
    this.#log.warn(
      `maxclients was lowered from ${wanted} to ${clients}, because this process may open only ${descriptors} files. ` +
        'To serve more clients, raise that limit (ulimit -n, or LimitNOFILE in systemd) and restart the node.',
    );
  }

  boundClients(bytes: number): void {
    this.maxClientsPercent = 0;
    this.maxClientsBytes = bytes;
  }

  boundClientsByPercent(percent: number, maxMemoryBytes: number): void {
    this.maxClientsPercent = percent;
    this.maxClientsBytes = Math.floor((maxMemoryBytes * percent) / 100);
  }

  budgetChanged(maxMemoryBytes: number): void {
    if (this.maxClientsPercent > 0) this.boundClientsByPercent(this.maxClientsPercent, maxMemoryBytes);
  }
}

/** The default limit for the buffers of all clients. */
export function defaultClientsBytes(maxMemoryBytes: number): number {
  return Math.max(MIN_CLIENTS_BYTES, Math.floor(maxMemoryBytes / 2));
}

/** 0 stands for the default. At most half of the memory. */
export function trackingBudget(givenBytes: number, maxMemoryBytes: number): number {
  const wanted = givenBytes === 0 ? Math.floor(maxMemoryBytes * TRACKING_SHARE) : givenBytes;
  return Math.max(MIN_TRACKING_BYTES, Math.min(wanted, Math.floor(maxMemoryBytes / 2)));
}

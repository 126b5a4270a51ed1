/**
 * Polls one node, and keeps its latest answers. It reconnects as needed, and never has two polls in flight, so a hung
 * node accumulates no work.
 *
 * It sends INFO, CLUSTER INFO, CLUSTER STATUS, CLUSTER TOPOLOGY, HOTKEYS TOP and LATENCY HISTOGRAM. None of them reads
 * a key, so they affect neither the hit ratio nor the hot keys. It sends TYPE only when a visitor asks for it. The
 * commands of queries/summary-watch.ts use its connection too.
 */
import { splitAddress } from '../../base/index.js';
import { type Reply, ReplyError } from '../../resp/index.js';
import type { NodeId, Topology } from '../../topology/index.js';
import { reachableHost } from '../connection/node-address.js';
import { type Access, connectToNode } from '../connection/node-client.js';
import {
  ConnectionError,
  ForeignError,
  failureIn,
  isExpected,
  isLoginFailure,
  type NodeError,
  RefusedError,
} from '../connection/node-errors.js';
import { NODE_SECTIONS } from '../doctor/node-findings.js';
import { infoFields, isStandaloneNode, type NodeReport, reportIn, topologyIn } from '../view/cluster-view.js';
import { NodeLink } from './node-link.js';
import { type NodeReading, readingOf, type Traffic, trafficBetween } from './node-reading.js';

export const HOT_KEY_COUNT = 10;
/** A node logs each rejected login and command, so these are not retried sooner. */
const LOGIN_RETRY_MS = 5000;
const COMMAND_RETRY_MS = 60_000;
/** A report contains the timeline entries that have not been read, and those from this long before them. */
const TIMELINE_OVERLAP_MS = 30_000;

const CHART_SECTIONS = ['memory', 'stats', 'commandstats', 'hotkeys', 'eviction', 'keyspace'];
const INFO = ['INFO', ...new Set([...CHART_SECTIONS, ...NODE_SECTIONS])];

/** A period in which a node did not answer. The times are in milliseconds since 1970. */
export interface Silence {
  readonly fromMs: number;
  /** True if the connection broke at `fromMs`. Otherwise, the node hung at some time in the second before. */
  readonly isExact: boolean;
  untilMs?: number;
}

/** A command that the node has refused to run. */
export interface Denial {
  readonly error: RefusedError;
  /** The time from which the command is sent again, by a monotonic clock. */
  readonly retryMs: number;
}

/** A poll reads either only the status of a node, or also its counters and hot keys. */
export type PollScope = 'status' | 'everything';

export class NodeProbe {
  readonly address: string;
  /** The id of the cluster node that answered last. */
  node: NodeId | undefined;
  /** It is undefined for a standalone node, and while the node does not answer. */
  report: NodeReport | undefined;
  /** The reason why the node does not answer. */
  failure: NodeError | undefined;
  isAnswering = false;
  /** The fields of `INFO server`. They are read once for each connection. */
  server: ReadonlyMap<string, string> = new Map();
  reading: NodeReading | undefined;
  traffic: Traffic | undefined;
  /** Unlike `reading`, this is kept while the node does not answer. */
  lastReading: NodeReading | undefined;
  /** The keys are commands such as 'INFO' and 'HOTKEYS TOP'. */
  readonly denials = new Map<string, Denial>();
  readonly #access: () => Access;
  readonly #onChange: () => void;
  #link: NodeLink | undefined;
  #silence: Silence | undefined;
  #isStandalone = false;
  #isPolling = false;
  #isClosed = false;
  #connectMs = 0;
  /** The time by the node's clock up to which its timeline has been read. */
  #timelineReadMs = 0;
  #clusterInfo: string | undefined;

  /** `onChange` is called when the node stops answering, or when `glance` finds that the cluster has changed. */
  constructor(address: string, access: () => Access, onChange: () => void) {
    this.address = address;
    this.#access = access;
    this.#onChange = onChange;
  }

  /** True until the first poll has succeeded or failed. */
  get isNew(): boolean {
    return !this.isAnswering && this.failure === undefined;
  }

  /** The latest silence. A reply that is still awaited counts, because a failover may be faster than the timeout. */
  get silence(): Silence | undefined {
    const fromMs = this.isAnswering ? this.#link?.waitingSinceMs : undefined;
    return fromMs !== undefined && isOverdue(fromMs) ? { fromMs, isExact: false } : this.#silence;
  }

  async poll(scope: PollScope): Promise<void> {
    if (this.#isPolling || performance.now() < this.#connectMs) return;
    this.#isPolling = true;
    await this.#attempt(async () => {
      if (this.#link === undefined) await this.#connect();
      await Promise.all([
        this.#readStatus(),
        (scope === 'everything' || !this.isAnswering) && this.#readCounters(),
      ]);
      if (this.#link === undefined) return;
      this.isAnswering = true;
      this.failure = undefined;
      if (this.#silence !== undefined) this.#silence.untilMs ??= Date.now();
    });
    this.#isPolling = false;
  }

  /** Checks with the cheapest command whether the topology has changed. */
  async glance(): Promise<void> {
    if (this.report === undefined || this.#link?.waitingSinceMs !== undefined) return;
    await this.#attempt(async () => {
      const before = this.#clusterInfo;
      this.#clusterInfo = textOf(await this.#askIfAllowed(['CLUSTER', 'INFO']));
      if (before !== undefined && before !== this.#clusterInfo) this.#onChange();
    });
  }

  /** Call this after reading the timeline of `report`. Later reports then leave out its older entries. */
  markTimelineRead(): void {
    this.#timelineReadMs = this.report?.status?.wallMs ?? 0;
  }

  topology(): Promise<Topology | undefined> {
    return this.#attempt(async () => topologyIn(await this.#ask(['CLUSTER', 'TOPOLOGY']), this.address));
  }

  /** Resolves with the reply to TYPE, which may be a ReplyError, or with undefined if the node does not answer. */
  async typeOf(key: string): Promise<Reply | undefined> {
    return this.isAnswering ? this.#attempt(() => this.#send(['TYPE', key])) : undefined;
  }

  /** Rejects with a NodeError, also for an error reply. A command that the user may not run is not sent again for a while. */
  async askForSummaries(words: readonly string[]): Promise<Reply> {
    const [name] = words;
    const denial = this.denials.get(name);
    if (denial !== undefined && performance.now() < denial.retryMs) throw denial.error;
    const reply = await this.#send(words);
    if (!(reply instanceof ReplyError)) return reply;
    const error = this.#refusal(name, reply);
    if (error.kind === 'forbidden')
      this.denials.set(name, { error, retryMs: performance.now() + COMMAND_RETRY_MS });
    throw error;
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close(this.#closedError());
  }

  async #connect(): Promise<void> {
    const place = splitAddress(this.address);
    if (place === undefined)
      throw new ForeignError('unreadable', `"${this.address}" is not a valid address.`);
    const connection = await connectToNode({ ...place, host: reachableHost(place.host), ...this.#access() });
    this.#link = new NodeLink(connection, (error) => this.#fail(error));
    if (this.#isClosed) this.close();
    this.denials.clear();
    const server = textOf(await this.#askIfAllowed(['INFO', 'server'], 'INFO'));
    this.server = infoFields(server ?? '');
    if (server !== undefined && !this.server.has('nuthatch_version'))
      throw new ForeignError('not-nuthatch', `${this.address} is not a Nuthatch node.`);
    this.#isStandalone = isStandaloneNode(this.server);
  }

  async #readStatus(): Promise<void> {
    if (this.#isStandalone) return;
    const sentMs = Date.now();
    const report = reportIn(textOf(await this.#ask(['CLUSTER', 'STATUS'])), this.address, sentMs);
    const sinceMs = Math.min(this.#timelineReadMs, report.status.wallMs) - TIMELINE_OVERLAP_MS;
    const timeline = report.status.timeline.filter(({ atMs }) => atMs >= sinceMs);
    this.node = report.node;
    this.report = { ...report, status: { ...report.status, timeline } };
  }

  async #readCounters(): Promise<void> {
    const sentMs = performance.now();
    const [info, latency, hotKeys] = await Promise.all([
      this.#askIfAllowed(INFO, 'INFO'),
      this.#askIfAllowed(['LATENCY', 'HISTOGRAM']),
      this.#askIfAllowed(['HOTKEYS', 'TOP', 'COUNT', String(HOT_KEY_COUNT)]),
    ]);
    const atMs = (sentMs + performance.now()) / 2;
    const reading = readingOf({ info: textOf(info), latency, hotKeys }, atMs);
    this.traffic = this.reading && trafficBetween(this.reading, reading);
    this.reading = this.lastReading = reading;
  }

  /** Rejects with a RefusedError if the node replies with an error. */
  async #ask(words: readonly string[]): Promise<Reply> {
    const reply = await this.#send(words);
    if (reply instanceof ReplyError) throw this.#refusal(words.join(' '), reply);
    return reply;
  }

  /** For commands that only a part of the page needs. Resolves with null if the node does not run the command. */
  async #askIfAllowed(words: readonly string[], name = words.slice(0, 2).join(' ')): Promise<Reply> {
    if (performance.now() < (this.denials.get(name)?.retryMs ?? 0)) return null;
    const reply = await this.#send(words);
    this.denials.delete(name);
    if (!(reply instanceof ReplyError)) return reply;
    const error = this.#refusal(name, reply);
    if (error.kind === 'needs-password') throw error;
    this.denials.set(name, { error, retryMs: performance.now() + COMMAND_RETRY_MS });
    return null;
  }

  #send(words: readonly string[]): Promise<Reply> {
    return this.#link?.send(words) ?? Promise.reject(this.failure ?? this.#closedError());
  }

  #refusal(command: string, reply: ReplyError): RefusedError {
    const advice = `Add \`+${command.toLowerCase().replace(' ', '|')}\` to the ACL rules of the dashboard's user.`;
    return new RefusedError(this.address, command, reply, failureIn(reply) === 'forbidden' ? { advice } : {});
  }

  #closedError(): ConnectionError {
    const target = splitAddress(this.address) ?? { host: this.address, port: 0 };
    return new ConnectionError('broken', target, `The connection to ${this.address} was closed.`);
  }

  async #attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!isExpected(error)) throw error;
      if (this.#link === undefined) this.#fail(error);
      else this.#link.close(error);
      return undefined;
    }
  }

  /** Forgets the counters too, because the next connection may lead to a restarted node. */
  #fail(error: NodeError): void {
    const wasAnswering = this.isAnswering;
    const fromMs = this.#link?.waitingSinceMs;
    if (wasAnswering) this.#silence = { fromMs: fromMs ?? Date.now(), isExact: !isOverdue(fromMs) };
    if (isLoginFailure(error.kind) || error.kind === 'forbidden')
      this.#connectMs = performance.now() + LOGIN_RETRY_MS;
    this.isAnswering = false;
    this.failure = error;
    this.#timelineReadMs = 0;
    this.#link = this.report = this.reading = this.traffic = this.#clusterInfo = undefined;
    if (wasAnswering && !this.#isClosed) this.#onChange();
  }
}

/** Returns true if a command that was sent at `sentMs` has waited much longer than a healthy node takes. */
function isOverdue(sentMs: number | undefined): boolean {
  return sentMs !== undefined && Date.now() - sentMs > 100;
}

function textOf(reply: Reply): string | undefined {
  return reply instanceof Uint8Array ? Buffer.from(reply).toString('utf8') : undefined;
}

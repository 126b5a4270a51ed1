/**
 * Polls one node, and keeps its latest answers. It reconnects as needed, and never has two polls in flight, so a hung
 * node accumulates no work.
 *
 * It sends INFO, CLUSTER INFO, CLUSTER STATUS, CLUSTER TOPOLOGY, HOTKEYS TOP and LATENCY HISTOGRAM. None of them reads
 * a key, so they affect neither the hit ratio nor the hot keys.
 */
import { splitAddress } from '../../base/index.js';
import { type Reply, ReplyError } from '../../resp/index.js';
import type { NodeId, Topology } from '../../topology/index.js';
import { hintFor } from '../connection/greeting.js';
import { reachableHost } from '../connection/node-address.js';
import { type Access, connectToNode, RefusedError } from '../connection/node-client.js';
import { ConnectionError } from '../connection/node-connection.js';
import { NODE_SECTIONS } from '../doctor/node-findings.js';
import { errorText } from '../text/bytes-text.js';
import {
  ForeignError,
  infoFields,
  isExpected,
  type NodeReport,
  reportIn,
  topologyIn,
} from '../view/cluster-view.js';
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

/** The node's reply to a command that it did not run. */
export interface Denial {
  readonly text: string;
  readonly isForbidden: boolean;
  readonly retryMs: number;
}

export class NodeProbe {
  readonly address: string;
  /** The id of the cluster node that answered last. */
  node: NodeId | undefined;
  /** It is undefined for a standalone node, and while the node does not answer. */
  report: NodeReport | undefined;
  /** The reason why the node does not answer. */
  failure: Error | undefined;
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

  /** Reads the node's status, and if `withReading` is true also its counters and hot keys. */
  async poll(withReading: boolean): Promise<void> {
    if (this.#isPolling || performance.now() < this.#connectMs) return;
    this.#isPolling = true;
    await this.#attempt(async () => {
      if (this.#link === undefined) await this.#connect();
      await Promise.all([this.#readStatus(), (withReading || !this.isAnswering) && this.#readCounters()]);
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

  close(): void {
    this.#isClosed = true;
    this.#link?.close(this.#closedError());
  }

  async #connect(): Promise<void> {
    const place = splitAddress(this.address);
    if (place === undefined) throw new ForeignError(`"${this.address}" is not a valid address.`);
    const connection = await connectToNode({ ...place, host: reachableHost(place.host), ...this.#access() });
    this.#link = new NodeLink(connection, (error) => this.#fail(error));
    if (this.#isClosed) this.close();
    this.denials.clear();
    const server = textOf(await this.#askIfAllowed(['INFO', 'server'], 'INFO'));
    this.server = infoFields(server ?? '');
    if (server !== undefined && !this.server.has('nuthatch_version'))
      throw new ForeignError(`${this.address} is not a Nuthatch node. Check --host and --port.`);
    this.#isStandalone = this.server.get('redis_mode') === 'standalone';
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
    if (reply.code === 'NOAUTH') throw this.#refusal(name, reply);
    const retryMs = performance.now() + COMMAND_RETRY_MS;
    this.denials.set(name, { text: errorText(reply), isForbidden: reply.code === 'NOPERM', retryMs });
    return null;
  }

  #send(words: readonly string[]): Promise<Reply> {
    return this.#link?.send(words) ?? Promise.reject(this.failure ?? this.#closedError());
  }

  #refusal(command: string, reply: ReplyError): RefusedError {
    const hint = reply.code === 'NOPERM' ? permissionAdvice(command) : hintFor(reply);
    return new RefusedError(`${this.address} rejected ${command}: ${errorText(reply)}\n${hint}`.trimEnd());
  }

  #closedError(): ConnectionError {
    return new ConnectionError(`The connection to ${this.address} was closed.`);
  }

  async #attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!isExpected(error)) throw error;
      if (this.#link === undefined) this.#fail(error as Error);
      else this.#link.close(error as Error);
      return undefined;
    }
  }

  /** Forgets the counters too, because the next connection may lead to a restarted node. */
  #fail(error: Error): void {
    const wasAnswering = this.isAnswering;
    const fromMs = this.#link?.waitingSinceMs;
    if (wasAnswering) this.#silence = { fromMs: fromMs ?? Date.now(), isExact: !isOverdue(fromMs) };
    if (/\b(NOAUTH|WRONGPASS|NOPERM)\b/.test(error.message))
      this.#connectMs = performance.now() + LOGIN_RETRY_MS;
    this.isAnswering = false;
    this.failure = error;
    this.#timelineReadMs = 0;
    this.#link = this.report = this.reading = this.traffic = this.#clusterInfo = undefined;
    if (wasAnswering && !this.#isClosed) this.#onChange();
  }
}

/** Says how to allow a command such as 'HOTKEYS TOP'. */
export function permissionAdvice(command: string): string {
  return `Add \`+${command.toLowerCase().replace(' ', '|')}\` to the ACL rules of the dashboard's user.`;
}

/** Returns true if a command that was sent at `sentMs` has waited much longer than a healthy node takes. */
function isOverdue(sentMs: number | undefined): boolean {
  return sentMs !== undefined && Date.now() - sentMs > 100;
}

function textOf(reply: Reply): string | undefined {
  return reply instanceof Uint8Array ? Buffer.from(reply).toString('utf8') : undefined;
}

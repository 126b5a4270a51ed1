/**
 * Asks the nodes of a cluster for their status, and for the newest topology that any of them knows.
 *
 * The node `asked` is asked first. Then all nodes that appear in its status or its topology are asked, at
 * most AT_ONCE at a time. A node's topology is fetched only if it is newer than the newest one found so far.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { addressText, splitAddress, textSlot } from '../../base/index.js';
import type { Reply } from '../../resp/index.js';
import type { StatusWithEvents } from '../../server/index.js';
import { decodeTopology, isRefusal, type NodeId, type Topology } from '../../topology/index.js';
import { type AskedNode, ask, askText, nodeAt, withNode } from '../connection/node-client.js';
import type { NodeConnection } from '../connection/node-connection.js';
import {
  type FailureKind,
  ForeignError,
  isExpected,
  type NodeError,
  RefusedError,
} from '../connection/node-errors.js';
import { compareAddresses } from '../text/wording.js';
import { evictionIn, type NodeEviction } from './miss-forecast.js';
import { readStatus } from './read-status.js';

const AT_ONCE = 64;
const SAMPLE_POLL_MS = 100;
const MAX_SAMPLE_WAIT_MS = 5000;
/** If two clocks differ by more than this, keys expire noticeably too early or too late after a failover. */
export const HARMFUL_SKEW_MS = 10_000;

export interface ClusterView {
  /** The newest topology. It is undefined if no cluster has been created, or if no node that answers knows it. */
  readonly topology: Topology | undefined;
  readonly nodes: readonly NodeReport[];
}

export interface NodeReport {
  readonly node: NodeId;
  readonly address: string;
  readonly status: StatusWithEvents | undefined;
  /** This field and the next say why the node does not answer, in a few words and as data. */
  readonly problem?: string;
  readonly problemKind?: FailureKind;
  /** How far the node's clock is ahead of the clock of this machine. */
  readonly skewMs: number;
  readonly skewErrorMs: number;
  readonly info?: string | undefined;
  /** The fields of the sections of INFO that `ViewOptions.sections` names. */
  readonly infoFields?: ReadonlyMap<string, string> | undefined;
  /** The node's memory limit. It is present only if `ViewOptions.maxMemory` is set and the node reports it. */
  readonly maxMemoryBytes?: number | undefined;
  /** The reply to ACL LIST. It is present only if `ViewOptions.users` is set, and the node allows the command. */
  readonly users?: string | undefined;
  /** It is present only if `ViewOptions.eviction` is set, and the node reports it. */
  readonly eviction?: NodeEviction | undefined;
}

export interface ViewOptions {
  readonly info?: boolean;
  readonly sections?: readonly string[];
  readonly maxMemory?: boolean;
  readonly users?: boolean;
  readonly eviction?: boolean;
}

/** If the node `asked` does not answer, this rejects with a NodeError. */
export async function viewCluster(asked: AskedNode, options: ViewOptions = {}): Promise<ClusterView> {
  const first = await askNode(asked, 0, options);
  const nodes = new Map<NodeId, NodeReport>([[first.report.node, first.report]]);
  const others = addressesIn(first.topology, first.report.status);
  others.delete(first.report.node);

  let topology = first.topology;
  const waiting = [...others];
  const worker = async () => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const [node, address] = next;
      const answer = await askOther(node, address, asked, topology?.version ?? 0, options);
      nodes.set(node, answer.report);
      if (isNewer(answer.topology, topology)) topology = answer.topology;
    }
  };
  await Promise.all(Array.from({ length: Math.min(AT_ONCE, waiting.length) }, worker));
  return { topology, nodes: [...nodes.values()].sort((a, b) => compareAddresses(a.address, b.address)) };
}

/** Asks a node for these sections of INFO. Resolves with undefined unless it is a standalone Nuthatch node. */
export function viewStandalone(
  asked: AskedNode,
  sections: readonly string[],
): Promise<Pick<NodeReport, 'address' | 'infoFields' | 'eviction'> | undefined> {
  return withNode(asked, async (client) => {
    // INFO is the only source here, so a refusal must not pass for a node without problems.
    const fields = await askInfo(client, [...new Set(['server', ...sections])]);
    if (!isStandaloneNode(fields)) return undefined;
    return { address: client.address, infoFields: fields, eviction: await evictionOf(client) };
  });
}

/** Takes the fields of `INFO server`. Those of a standalone Redis server lack the version of Nuthatch. */
export function isStandaloneNode(server: ReadonlyMap<string, string>): boolean {
  return server.has('nuthatch_version') && server.get('redis_mode') === 'standalone';
}

/** Returns the address of each node that is in the topology, or that is alive according to a status. */
export function addressesIn(
  topology: Topology | undefined,
  status: StatusWithEvents | undefined,
): Map<NodeId, string> {
  const addresses = new Map<NodeId, string>();
  for (const { node, host, port } of topology?.nodes ?? []) addresses.set(node, addressText(host, port));
  for (const { node, address, state } of status?.members ?? [])
    if (state === 'alive' && !addresses.has(node)) addresses.set(node, address);
  return addresses;
}

/** Returns the report of the primary of each shard that has slots. */
export function primariesOf({ topology, nodes }: ClusterView): (NodeReport | undefined)[] {
  const serving = new Set(topology?.slots.map(({ shard }) => shard));
  const shards = topology?.shards.filter(({ id }) => serving.has(id)) ?? [];
  return shards.map(({ primary }) => nodes.find(({ node }) => node === primary?.node));
}

export function primaryOfKey({ slots, shards }: Topology, key: string): NodeId | undefined {
  const slot = textSlot(key);
  const range = slots.find(({ first, last }) => first <= slot && slot <= last);
  return shards.find(({ id }) => id === range?.shard)?.primary?.node;
}

/** Returns the number that follows `prefix` at the start of a line of the node's INFO. */
export function infoNumber(report: NodeReport | undefined, prefix: string): number | undefined {
  const digits = new RegExp(`^${prefix}(\\d+)`, 'm').exec(report?.info ?? '')?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Splits a reply to INFO into its fields. */
export function infoFields(info: string): ReadonlyMap<string, string> {
  return new Map(Array.from(info.matchAll(/^([^#:\r\n]+):(.*)/gm), ([, name, value]) => [name, value]));
}

/** The cluster ids are compared too, because a known address may by now belong to a node of another cluster. */
export function isNewer(found: Topology | undefined, known: Topology | undefined): boolean {
  if (found === undefined || known === undefined) return found !== undefined;
  return found.clusterId === known.clusterId && found.version > known.version;
}

interface Answer {
  readonly report: NodeReport;
  readonly topology: Topology | undefined;
}

export async function statusOf(asked: AskedNode): Promise<StatusWithEvents> {
  return (await askNode(asked, Number.POSITIVE_INFINITY, {})).report.status;
}

function askNode(
  asked: AskedNode,
  version: number,
  options: ViewOptions,
): Promise<Answer & { readonly report: { readonly status: StatusWithEvents } }> {
  return withNode(asked, async (client) => {
    const sentMs = Date.now();
    const plain = reportIn(await askText(client, ['CLUSTER', 'STATUS']), client.address, sentMs);
    const topology =
      plain.status.version > version
        ? topologyIn(await ask(client, ['CLUSTER', 'TOPOLOGY']), client.address)
        : undefined;
    const info =
      options.info === true ? await askText(client, ['INFO', 'default', 'commandstats']) : undefined;
    const maxMemoryBytes = options.maxMemory === true ? await maxMemoryOf(client) : undefined;
    const fields = options.sections && (await sectionsOf(client, options.sections));
    // A refusal would count as denied access, so a doctor that runs regularly would cause an alert.
    const mayListUsers = fields?.get('acl_list_allowed') !== '0';
    const users = options.users === true && mayListUsers ? await usersOf(client) : undefined;
    const eviction = options.eviction === true ? await evictionOf(client) : undefined;
    return { report: { ...plain, info, maxMemoryBytes, infoFields: fields, users, eviction }, topology };
  }).catch((error: unknown) => {
    if (error instanceof RefusedError && error.kind === 'unknown-subcommand')
      throw new ForeignError('not-cluster-node', error.message);
    throw error;
  });
}

/**
 * Reads a reply to CLUSTER STATUS that has just arrived from `address`. Throws a ForeignError if it is invalid.
 *
 * @param sentMs The time at which the command was sent, in milliseconds since 1970.
 */
export function reportIn(
  text: string | undefined,
  address: string,
  sentMs: number,
): NodeReport & { readonly status: StatusWithEvents } {
  const tookMs = Date.now() - sentMs;
  const status = text === undefined ? undefined : readStatus(text);
  if (status === undefined)
    throw new ForeignError('unreadable', `${address} did not reply to CLUSTER STATUS with a valid status.`);
  return {
    node: status.node,
    address: status.address || address,
    status,
    skewMs: Math.round(status.wallMs - sentMs - tookMs / 2),
    // Both clocks are read in whole milliseconds.
    skewErrorMs: Math.ceil(tookMs / 2) + 1,
  };
}

type Failure = Pick<NodeError, 'kind' | 'brief'>;

/** Returns the report of a node that does not answer. */
export function silentReport(node: NodeId, address: string, { kind, brief }: Failure): NodeReport {
  return { node, address, status: undefined, problem: brief, problemKind: kind, skewMs: 0, skewErrorMs: 0 };
}

/** Nodes of all versions answer CONFIG GET, so this also works during a rolling upgrade. */
async function maxMemoryOf(client: NodeConnection): Promise<number | undefined> {
  const reply = await ask(client, ['CONFIG', 'GET', 'maxmemory']);
  const value: unknown = Array.isArray(reply) ? reply[1] : undefined;
  return value instanceof Uint8Array ? Number(Buffer.from(value).toString()) : undefined;
}

/** A monitor may not be allowed to run ACL LIST. */
async function usersOf(client: NodeConnection): Promise<string | undefined> {
  const reply = await ask(client, ['ACL', 'LIST']).catch(ignoreRefusal);
  return Array.isArray(reply)
    ? reply.map((line) => Buffer.from(line as Uint8Array).toString()).join('\n')
    : undefined;
}

async function evictionOf(client: NodeConnection): Promise<NodeEviction | undefined> {
  return evictionIn(await sectionsOf(client, ['memory', 'eviction']));
}

async function sectionsOf(
  client: NodeConnection,
  sections: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  return (await askInfo(client, sections).catch(ignoreRefusal)) ?? new Map();
}

/** The section `prefixes` makes a node sample its memory in the background, so this asks again until the node has finished. */
async function askInfo(
  client: NodeConnection,
  sections: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const deadlineMs = performance.now() + MAX_SAMPLE_WAIT_MS;
  for (;;) {
    const fields = infoFields((await askText(client, ['INFO', ...sections])) ?? '');
    if ((fields.get('prefixes_sample') ?? 'fresh') === 'fresh' || performance.now() >= deadlineMs)
      return fields;
    await sleep(SAMPLE_POLL_MS);
  }
}

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof RefusedError)) throw error;
}

/** Reads the reply of `address` to CLUSTER TOPOLOGY. RESP2 returns a map as an array of names and values. */
export function topologyIn(reply: Reply, address: string): Topology | undefined {
  if (!Array.isArray(reply)) return undefined;
  const texts = reply.map((item) => (item instanceof Uint8Array ? Buffer.from(item).toString('utf8') : ''));
  const text = texts.find((_, i) => i % 2 === 1 && texts[i - 1] === 'topology');
  if (text === undefined) return undefined;
  const topology = decodeTopology(text);
  if (isRefusal(topology))
    throw new ForeignError(
      'unreadable',
      `The topology that ${address} sent cannot be read: ${topology.refused}.`,
    );
  return topology;
}

/** Like `askNode`, but if the node does not answer, this resolves with a report that says why. */
async function askOther(
  node: NodeId,
  address: string,
  asked: AskedNode,
  version: number,
  options: ViewOptions,
): Promise<Answer> {
  const silent = (failure: Failure): Answer => ({
    report: silentReport(node, address, failure),
    topology: undefined,
  });
  const place = splitAddress(address);
  if (place === undefined)
    return silent({ kind: 'unreadable', brief: `"${address}" is not a valid address` });
  try {
    const answer = await askNode(nodeAt(asked, place), version, options);
    if (answer.report.node === node) return { ...answer, report: { ...answer.report, address } };
    return silent({
      kind: 'other-node',
      brief: `a different node, ${answer.report.node}, now has this address`,
    });
  } catch (error) {
    if (!isExpected(error)) throw error;
    return silent(error);
  }
}

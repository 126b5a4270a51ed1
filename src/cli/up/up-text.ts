/**
 * Formats the output of `nuthatch up`: a banner that shows how to connect, and this status block:
 *
 *   ok  2 shards with 1 replica each on 4 nodes
 *
 *   shard  primary        replicas                keys  ops/s  memory
 *   1      6379 pid 4711  6381 in sync            1.2M  12.3k  312 MB
 *   2      6380 pid 4712  6382 missing            1.1M  11.9k  298 MB
 *
 *   14:03:07.250  shard 2: primary 6380 -> 6382 (epoch 2)
 *
 *   Dashboard: http://127.0.0.1:8379/
 *   Press k to kill a primary, a to add a shard, r to remove one, Ctrl-C to stop.
 */

import {
  type ClusterSummary,
  type CopySummary,
  type HistoryEntry,
  mainEntries,
  resizeSentence,
  type ShardSummary,
} from '../../admin/index.js';
import { counted } from '../../admin/text/wording.js';
import { readableBytes, readableCount } from '../../base/index.js';
import { clockText, entryText } from '../cluster/ring-text.js';
import { verdict } from '../cluster/status-text.js';
import { type BannerRow, bannerRows, clusterClientRows } from '../start/client-examples.js';
import { cut, type Paint, tableLines, wrapped } from '../terminal/text-style.js';
import type { NodeRate } from './up-readings.js';

const MAX_EVENTS = 5;

export interface UpFacts {
  readonly summary: ClusterSummary;
  readonly history: readonly HistoryEntry[];
  readonly rates: ReadonlyMap<string, NodeRate>;
  /** The process id of each node, keyed by node id. It is undefined while the node is not running. */
  readonly pids: ReadonlyMap<string, number | undefined>;
  readonly nowMs: number;
  /** A line that lists the keys that the user can press. It may be empty. */
  readonly hint: string;
  readonly dashboardUrl?: string | undefined;
}

/** The result of a key or a button. */
export interface Outcome {
  readonly isDone: boolean;
  /** Says what was done, or why it was not. */
  readonly text: string;
}

/** Returns fewer than `rows` lines, each narrower than `columns`. Events and columns that do not fit are omitted. */
export function upBlock(facts: UpFacts, columns: number, rows: number, paint: Paint): string {
  const { summary, history, nowMs, hint, dashboardUrl } = facts;
  const width = columns - 1;
  const moving = summary.resize ? wrapped(`${resizeSentence(summary.resize)}.`, width, '').split('\n') : [];
  const lines = [
    '',
    ...verdict(summary, width, paint).split('\n'),
    ...moving,
    '',
    ...table(facts, width, paint),
  ];
  const footer = [
    ...(dashboardUrl === undefined ? [] : [cut(`Dashboard: ${dashboardUrl}`, width)]),
    ...(hint === '' ? [] : [paint.dim(cut(hint, width))]),
  ];
  const last = footer.length === 0 ? [] : ['', ...footer];
  const ports = portsOf(summary);
  // An empty line comes before the events.
  const room = Math.min(MAX_EVENTS, rows - 2 - lines.length - last.length);
  const events = (room > 0 ? mainEntries(history).slice(-room) : []).map((entry) => {
    const time = clockText(entry.atMs, nowMs);
    return paint.dim(time) + cut(`  ${entryText(entry, ports)}`, width - time.length);
  });
  if (events.length > 0) lines.push('', ...events);
  return [...lines, ...last].slice(0, Math.max(0, rows - 1)).join('\n');
}

export function upLine({ summary, rates }: UpFacts): string {
  const total = (field: keyof NodeRate) => sum(rates.values(), field);
  const { state, reasons, shards, resize } = summary;
  const why = reasons.length === 0 ? '' : ` (${reasons.join('; ')})`;
  const keys = primaryKeys(summary, rates);
  return (
    `${state}${why}: ${counted(shards.length, 'shard')}, ${readableCount(keys)} ${keys === 1 ? 'key' : 'keys'}, ` +
    `${readableCount(total('opsPerSecond'))} ops/s, ${readableBytes(total('usedBytes'))} of ${readableBytes(total('maxBytes'))}` +
    (resize === undefined ? '' : `. ${resizeSentence(resize)}.`)
  );
}

export interface UpTls {
  /** The path of the CA file or of a self-signed certificate. It is undefined if clients already trust the issuer. */
  readonly ca: string | undefined;
  /** The paths of the client certificate and its key, or undefined if clients need no certificate. */
  readonly own: { readonly cert: string; readonly key: string } | undefined;
}

export interface UpBannerFacts {
  readonly version: string;
  /** The size of the cluster, such as "3 shards with 1 replica each". */
  readonly size: string;
  readonly ports: readonly number[];
  readonly hasPassword: boolean;
  readonly tls: UpTls | undefined;
  readonly memory: string;
  readonly data: string | undefined;
  readonly command: string;
  readonly killing: string;
  /** How to add and remove a shard. It is undefined if the command does not read keys. */
  readonly resizing?: string | undefined;
}

export function upBanner(facts: UpBannerFacts, paint: Paint): string {
  const { ports, hasPassword, tls, command } = facts;
  const [first] = ports;
  const [forRedisCli, forNuthatch] = tlsFlags(tls);
  const url = `${tls ? 'rediss' : 'redis'}://127.0.0.1:${first}`;
  const rows: readonly BannerRow[] = [
    ['redis-cli', `redis-cli -c ${forRedisCli}-p ${first}${hasPassword ? ' --askpass' : ''}`],
    ...clusterClientRows({ url, hasPassword, speaksTls: tls !== undefined }),
    ['inspect', `${command} cluster status ${forNuthatch}-p ${first}   # or: ring, doctor`],
    ['failover', `${command} cluster failover 1 ${forNuthatch}-p ${first}`],
    ['kill', facts.killing],
    ...(facts.resizing === undefined ? [] : [['resize', facts.resizing] as const]),
    ['memory', facts.memory],
    [
      'data',
      facts.data === undefined
        ? 'This cluster is temporary. Use --data to keep it for the next run.'
        : `The cluster configuration and the logs are kept in ${facts.data}. Cached keys are not saved.`,
    ],
    ['stop', 'Ctrl-C'],
  ];
  const range = ports.length === 1 ? `port ${first}` : `ports ${first} to ${ports.at(-1)}`;
  const title = `${paint.bold(`Nuthatch ${facts.version}`)} is running.\nThis is a cluster of ${facts.size} on ${paint.bold(range)}`;
  return `\n${title}\n\n${bannerRows(rows, paint.dim)}\n`;
}

function tlsFlags(tls: UpTls | undefined): [redisCli: string, nuthatch: string] {
  if (tls === undefined) return ['', ''];
  const { ca, own } = tls;
  return [
    `--tls ${ca ? `--cacert ${ca} ` : ''}${own ? `--cert ${own.cert} --key ${own.key} ` : ''}`,
    `${ca ? `--tls-ca ${ca}` : '--tls'} ${own ? `--tls-cert ${own.cert} --tls-key ${own.key} ` : ''}`,
  ];
}

/** The columns of the table, in order. If the terminal is too narrow, those with the highest rank are dropped first. */
const ranks = { shard: 0, primary: 0, replicas: 0, keys: 1, 'ops/s': 2, memory: 3 } as const;
type Column = keyof typeof ranks;

function table({ summary, rates, pids }: UpFacts, width: number, paint: Paint): string[] {
  const rows = summary.shards.map((shard) => cells(shard, rates, pids));
  const linesUpTo = (rank: number): string[] => {
    const columns = (Object.keys(ranks) as Column[]).filter((column) => ranks[column] <= rank);
    const lines = tableLines(
      [columns, ...rows.map((row) => columns.map((column) => row[column]))],
      columns.filter((column) => ranks[column] === 0).length,
    );
    return rank > 0 && lines[0].length > width ? linesUpTo(rank - 1) : lines;
  };
  const [head, ...lines] = linesUpTo(ranks.memory).map((line) => cut(line, width));
  return [
    paint.dim(head),
    ...lines.map((line, i) => {
      const writes = summary.shards[i]?.writes;
      return writes === 'yes' || writes === 'paused' ? line : paint.bad(line);
    }),
  ];
}

function cells(
  { id, primary, replicas, writes }: ShardSummary,
  rates: UpFacts['rates'],
  pids: UpFacts['pids'],
): Record<Column, string> {
  const rate = primary === undefined ? undefined : rates.get(primary.node);
  const copies = [primary, ...replicas].flatMap((copy) => rates.get(copy?.node ?? '') ?? []);
  return {
    shard: String(id),
    primary: primary === undefined ? 'none' : primaryText(primary, writes, pids.get(primary.node)),
    replicas: replicas.length === 0 ? 'none' : replicas.map(replicaText).join(', '),
    keys: rate === undefined ? '-' : readableCount(rate.keys),
    'ops/s': copies.length === 0 ? '-' : readableCount(sum(copies, 'opsPerSecond')),
    memory: rate === undefined ? '-' : readableBytes(rate.usedBytes),
  };
}

function primaryText(
  { address, isHere }: CopySummary,
  writes: ShardSummary['writes'],
  pid: number | undefined,
): string {
  if (!isHere) return `${portOf(address)} missing`;
  return `${portOf(address)} ${writes === 'yes' ? `pid ${pid ?? '?'}` : 'no writes'}`;
}

function replicaText({ address, isHere, isInSync }: CopySummary): string {
  if (!isHere) return `${portOf(address)} missing`;
  return `${portOf(address)} ${isInSync ? 'in sync' : 'catching up'}`;
}

function sum(rates: Iterable<NodeRate>, field: keyof NodeRate): number {
  return [...rates].reduce((total, rate) => total + rate[field], 0);
}

function primaryKeys({ shards }: ClusterSummary, rates: UpFacts['rates']): number {
  return shards.reduce((keys, { primary }) => keys + (rates.get(primary?.node ?? '')?.keys ?? 0), 0);
}

/** Maps each node id to its port. The port is enough to identify a node, because all nodes are on this machine. */
export function portsOf({ nodes }: ClusterSummary): ReadonlyMap<string, string> {
  return new Map(nodes.map(({ node, address }) => [node, portOf(address)]));
}

export function portOf(address: string): string {
  return address.slice(address.lastIndexOf(':') + 1);
}

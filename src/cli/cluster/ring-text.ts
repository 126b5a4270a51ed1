/**
 * Formats the output of `nuthatch cluster ring`:
 *
 *   shard 1  ██████████████████████  34.1%  127.0.0.1:7000
 *            0-340 1024-1365 2048-2389
 *
 *   14:03:07.248  127.0.0.1:7001: Proposing to promote 127.0.0.1:7001: ...
 *   14:03:07.250  shard 1: primary 127.0.0.1:7000 -> 127.0.0.1:7003 (epoch 2)
 *
 * An event that begins with a node's address is an observation of that one node, and not a decision of the cluster.
 */

import {
  type ClusterSummary,
  type HistoryEntry,
  resizeSentence,
  type ShardSummary,
} from '../../admin/index.js';
import { counted, rangesText } from '../../admin/text/wording.js';
import { readableShare } from '../../base/index.js';
import { withAddresses } from '../../topology/index.js';
import { type Paint, wrapped } from '../terminal/text-style.js';

const MAX_BAR = 30;
const INDENT = ' '.repeat(10);
export const MAX_HISTORY = 30;

export interface RingFacts {
  readonly summary: ClusterSummary;
  readonly history: readonly HistoryEntry[];
  readonly nowMs: number;
}

export function ringText({ summary, history, nowMs }: RingFacts, columns: number, paint: Paint): string {
  const lines = [paint.bold('Slots'), ''];
  if (summary.state === 'not begun') lines.push('No cluster has been created yet.');
  else if (summary.shards.length === 0)
    lines.push(`The slots are not known, because ${summary.reasons.join('; ')}.`);
  const largest = Math.max(0, ...summary.shards.map(({ share }) => share));
  for (const shard of summary.shards) lines.push(...shareLines(shard, largest, columns, paint));
  if (summary.resize !== undefined)
    lines.push('', wrapped(`${resizeSentence(summary.resize)}.`, columns, ''));
  lines.push('', paint.bold('History'), '');
  if (history.length === 0) lines.push('The nodes have not recorded any events.');
  const addresses = new Map(summary.nodes.map(({ node, address }) => [node, address]));
  if (history.length > MAX_HISTORY)
    lines.push(paint.dim(`(Use --json to see ${counted(history.length - MAX_HISTORY, 'earlier event')}.)`));
  for (const entry of history.slice(-MAX_HISTORY)) {
    const time = clockText(entry.atMs, nowMs);
    const line = wrapped(entryText(entry, addresses), columns, ' '.repeat(14), `${time}  `);
    lines.push(
      paint.dim(time) + (entry.isAgreed ? line.slice(time.length) : paint.dim(line.slice(time.length))),
    );
  }
  return `${lines.join('\n')}\n`;
}

function shareLines(shard: ShardSummary, largest: number, columns: number, paint: Paint): string[] {
  const label = `shard ${shard.id}`.padEnd(10);
  const owner = shard.primary?.address ?? 'no primary';
  const room = columns - label.length - owner.length - 10;
  const width = Math.max(5, Math.min(MAX_BAR, room));
  const full = shard.share === 0 ? 0 : Math.max(1, Math.round((shard.share / largest) * width));
  const bar = `${'█'.repeat(full)}${'░'.repeat(width - full)}`;
  const share = readableShare(shard.share, 1).padStart(6);
  const ranges = rangesText(shard.slots) || 'no slots';
  return [
    `${label}${paint.good(bar)} ${share}  ${owner}`,
    paint.dim(wrapped(ranges, columns, INDENT, INDENT)),
  ];
}

/** Formats an entry, with node ids replaced by addresses. A node's own note is prefixed with that node's address. */
export function entryText(entry: HistoryEntry, addresses: ReadonlyMap<string, string>): string {
  const [first] = entry.nodes;
  const who = entry.isAgreed || first === undefined ? '' : `${addresses.get(first) ?? first}: `;
  return who + withAddresses(entry.text, (node) => addresses.get(node));
}

/** Formats a time as 14:03:07.250. The date is prepended if it is not today. */
export function clockText(atMs: number, nowMs: number): string {
  const at = new Date(atMs);
  const two = (value: number, width = 2) => String(value).padStart(width, '0');
  const time = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}.${two(at.getMilliseconds(), 3)}`;
  if (at.toDateString() === new Date(nowMs).toDateString()) return time;
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${time}`;
}

/**
 * The history of a cluster, merged from the timelines of its nodes, in the order of time.
 *
 * Several nodes record the same event some ms apart: it is shown once, with the earliest time. Times are converted to
 * our clock.
 */
import type { NodeId } from '../../topology/index.js';
import type { NodeReport } from './cluster-view.js';

/** Equal texts of two nodes within this time are one event. */
const SAME_MS = 10_000;

export interface HistoryEntry {
  /** By our clock, in ms since 1970. */
  readonly atMs: number;
  readonly text: string;
  /** A change of the topology. False for what a node records about itself. */
  readonly isAgreed: boolean;
  readonly nodes: readonly NodeId[];
}

export function mergeTimelines(reports: readonly NodeReport[]): HistoryEntry[] {
  const all = reports.flatMap(({ node, status, skewMs, skewErrorMs }) =>
    (status?.timeline ?? []).map(({ atMs, text, version }) => ({
      atMs: Math.abs(skewMs) > skewErrorMs ? atMs - skewMs : atMs,
      key: version === undefined ? text : `${version} ${text}`,
      isAgreed: version !== undefined,
      text,
      node,
    })),
  );
  all.sort((a, b) => a.atMs - b.atMs);
  const merged: (HistoryEntry & { readonly nodes: NodeId[] })[] = [];
  const last = new Map<string, (typeof merged)[number]>();
  for (const { atMs, key, isAgreed, text, node } of all) {
    const same = last.get(key);
    if (same && !same.nodes.includes(node) && (isAgreed || atMs - same.atMs < SAME_MS)) {
      same.nodes.push(node);
      continue;
    }
    const entry = { atMs, text, isAgreed, nodes: [node] };
    merged.push(entry);
    last.set(key, entry);
  }
  return merged;
}

/** Changes of the topology, and what nodes asked for before them. */
export function mainEntries(history: readonly HistoryEntry[]): HistoryEntry[] {
  return history.filter(({ isAgreed, text }) => isAgreed || text.startsWith('wants '));
}

/** 14:03:07.250, with the date if that is not today. */
export function clockText(atMs: number, nowMs: number): string {
  const at = new Date(atMs);
  const two = (value: number, width = 2) => String(value).padStart(width, '0');
  const time = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}.${two(at.getMilliseconds(), 3)}`;
  if (at.toDateString() === new Date(nowMs).toDateString()) return time;
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${time}`;
}

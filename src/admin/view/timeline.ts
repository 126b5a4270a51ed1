/**
 * Merges the timelines of the nodes into one chronological history of the cluster.
 *
 * Several nodes may record the same event a few milliseconds apart. It is shown once, with the earliest time. All times
 * are converted to the clock of this machine.
 */

import type { TimelineEvent } from '../../server/index.js';
import type { NodeId } from '../../topology/index.js';
import type { NodeReport } from './cluster-view.js';

/** If two nodes record the same text within this time, it counts as one event. */
const SAME_MS = 10_000;

export interface HistoryEntry {
  /** The time of the event by the clock of this machine, in milliseconds since 1970. */
  readonly atMs: number;
  readonly text: string;
  /** What `text` says, as data. It is missing from entries that are only for people. */
  readonly event?: TimelineEvent | undefined;
  /** True for a change of the topology, which the voters agreed on. False for a node's own note. */
  readonly isAgreed: boolean;
  readonly nodes: readonly NodeId[];
}

export function mergeTimelines(reports: readonly NodeReport[]): HistoryEntry[] {
  const all = reports.flatMap((report) =>
    (report.status?.timeline ?? []).map(({ atMs, text, version, event }) => ({
      atMs: localMs(report, atMs),
      key: version === undefined ? text : `${version} ${text}`,
      isAgreed: version !== undefined,
      text,
      event,
      node: report.node,
    })),
  );
  all.sort((a, b) => a.atMs - b.atMs);
  const merged: (HistoryEntry & { readonly nodes: NodeId[] })[] = [];
  const last = new Map<string, (typeof merged)[number]>();
  for (const { atMs, key, isAgreed, text, event, node } of all) {
    const same = last.get(key);
    if (same && !same.nodes.includes(node) && (isAgreed || atMs - same.atMs < SAME_MS)) {
      same.nodes.push(node);
      continue;
    }
    const entry = { atMs, text, event, isAgreed, nodes: [node] };
    merged.push(entry);
    last.set(key, entry);
  }
  return merged;
}

/** Converts a time on the clock of a node to the clock of this machine. */
export function localMs({ skewMs, skewErrorMs }: NodeReport, atMs: number): number {
  return Math.abs(skewMs) > skewErrorMs ? atMs - skewMs : atMs;
}

/** Returns only the changes of the topology and the proposals that led to them. */
export function mainEntries(history: readonly HistoryEntry[]): HistoryEntry[] {
  return history.filter(({ isAgreed, event }) => isAgreed || event?.kind === 'proposal');
}

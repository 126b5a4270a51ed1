/** The metrics by key prefix. Keys can be personal data, so the only labels are the prefixes that the operator has named. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Block } from '../../base/index.js';
import type { Usage } from '../../store/index.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { ownsKeys, prefixReport } from '../observe/prefixes.js';
import { counter, gauge, labelled, type Metric, type Sample } from './exposition.js';

const SAMPLE_POLL_MS = 50;
/** If a sample of the memory takes longer than this, a scrape shows the previous one. */
const MAX_SAMPLE_WAIT_MS = 1000;

export interface WatchedPrefixes {
  readonly node: CommandNode;
  readonly usage: ReadonlyMap<string, Readonly<Usage>>;
}

export const prefixMetrics: readonly Metric<WatchedPrefixes>[] = [
  gauge(
    'nuthatch_node_prefix_memory_bytes',
    'Estimated memory of the keys, by each prefix in `--metrics-prefixes`. Replicas leave it out',
    (watched) =>
      watched.usage.size > 0 && ownsKeys(watched.node) && prefixReport(watched.node)?.sample !== 'missing'
        ? byPrefix(watched, 'bytes')
        : undefined,
  ),
  counter(
    'nuthatch_node_prefix_hits_total',
    'Estimated key lookups that found a value, by the same prefixes',
    (watched) => byPrefix(watched, 'hits'),
  ),
  counter(
    'nuthatch_node_prefix_misses_total',
    'Estimated key lookups that found no value, by the same prefixes',
    (watched) => byPrefix(watched, 'misses'),
  ),
  counter(
    'nuthatch_node_prefix_evicted_keys_total',
    'Estimated keys that were evicted, by the same prefixes',
    (watched) => byPrefix(watched, 'evictions'),
  ),
];

/** Begins to count the prefixes in the option `metricsPrefixes`. */
export function watchPrefixes(node: CommandNode): WatchedPrefixes {
  const usage = new Map<string, Readonly<Usage>>();
  const { prefixes } = node.store;
  for (const prefix of new Set(node.options.metricsPrefixes))
    if (prefixes !== undefined)
      usage.set(prefix, prefixes.watch(new Block(new TextEncoder().encode(prefix))));
  return { node, usage };
}

/** Waits for a fresh sample of the memory, if a metric needs one. */
export async function refreshPrefixes(node: CommandNode): Promise<void> {
  const { prefixes } = node.store;
  if (prefixes === undefined || !ownsKeys(node)) return;
  if (node.options.metricsPrefixes.length === 0 && !prefixes.mayBeFlooded) return;
  const deadlineMs = performance.now() + MAX_SAMPLE_WAIT_MS;
  while (prefixes.requestSample() !== 'fresh' && performance.now() < deadlineMs)
    await sleep(SAMPLE_POLL_MS, undefined, { ref: false });
}

function byPrefix({ usage }: WatchedPrefixes, field: keyof Usage): Sample[] {
  return labelled(
    'prefix',
    Array.from(usage, ([prefix, own]) => [prefix, Math.round(own[field])]),
  );
}

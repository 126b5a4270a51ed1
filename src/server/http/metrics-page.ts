/**
 * The reply to `/metrics`. It is computed from counters that the node keeps anyway, so commands pay nothing for it. Its
 * cost does not depend on the number of keys, and its number of series does not depend on the size of the cluster.
 */
import type { ClusterStatus } from '../cluster/serving/cluster-status.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { clusterMetrics } from './cluster-metrics.js';
import { type Metric, metricText, samplesOf } from './exposition.js';
import { memberMetrics } from './member-metrics.js';
import { nodeMetrics, statisticsMetrics } from './node-metrics.js';
import { prefixMetrics, type WatchedPrefixes, watchPrefixes } from './prefix-metrics.js';

/** A page is reused for this long, which limits the time that a flood of requests takes from clients. */
export const REUSE_MS = 100;

interface State {
  readonly isReady: boolean;
  readonly status?: ClusterStatus | undefined;
}

export class MetricsPage {
  readonly #node: CommandNode;
  readonly #state: () => State;
  /** What each series had counted up to the last CONFIG RESETSTAT, so that no counter ever decreases. */
  readonly #carried = new Map<Metric<CommandNode>, ReadonlyMap<string, number>>();
  readonly #prefixes: WatchedPrefixes;
  #text = '';
  #createdMs = Number.NEGATIVE_INFINITY;

  constructor(node: CommandNode, state: () => State) {
    this.#node = node;
    this.#state = state;
    this.#prefixes = watchPrefixes(node);
    node.stats.beforeReset = () => {
      for (const metric of statisticsMetrics) this.#carried.set(metric, this.#totals(metric));
    };
  }

  text(): string {
    const nowMs = this.#node.clock.monotonicMs();
    if (nowMs - this.#createdMs >= REUSE_MS) {
      this.#text = this.#create();
      this.#createdMs = nowMs;
    }
    return this.#text;
  }

  #create(): string {
    const node = this.#node;
    const { gate } = node;
    const { isReady, status } = this.#state();
    let text = textOf(nodeMetrics, { node, isReady });
    for (const metric of statisticsMetrics) text += metricText(metric, this.#totals(metric));
    text += textOf(prefixMetrics, this.#prefixes);
    if (gate !== undefined) text += textOf(clusterMetrics, gate);
    return status === undefined ? text : text + textOf(memberMetrics, { node, status });
  }

  #totals(metric: Metric<CommandNode>): Map<string, number> {
    const totals = new Map(this.#carried.get(metric));
    for (const [suffix, value] of samplesOf(metric, this.#node))
      totals.set(suffix, (totals.get(suffix) ?? 0) + value);
    return totals;
  }
}

function textOf<Source>(metrics: readonly Metric<Source>[], source: Source): string {
  return metrics.map((metric) => metricText(metric, samplesOf(metric, source))).join('');
}

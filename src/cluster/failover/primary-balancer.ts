/**
 * Spreads the primaries evenly over the machines. Without it, a machine would hold only replicas after a restart.
 *
 * Every node computes the same next hand-over from the topology, and the primary that it names carries it out. So one
 * hand-over runs at a time, without any message of its own. It runs only after the topology has been at rest for a
 * while, with all replicas in sync.
 *
 * Any other change of a primary has a reason that the balancer must not undo: an operator is emptying a machine, the
 * machine is shutting down, or the old primary has failed. The balancer therefore pauses for as long as the old primary
 * remains a replica of its shard. That ends when the node restarts, and counts for an hour at most.
 */
import { DoublingPauses } from '../../base/index.js';
import { isResizing, isSameLife, type NodeId, type NodeLife, type Topology } from '../../topology/index.js';
import type { Clocks } from '../step.js';
import { countByHost, type HostCounts, hostsOf, lowest } from './machines.js';

export interface BalanceTiming {
  /** How long the topology must have been unchanged before a hand-over. The wait doubles after each failed attempt. */
  readonly calmMs: number;
  /** The longest pause after a change of primary that the balancer did not plan. */
  readonly pauseMs: number;
}

const balanceDefaults: BalanceTiming = Object.freeze({ calmMs: 10_000, pauseMs: 3_600_000 });

export interface PlannedHandOver {
  readonly from: NodeLife;
  readonly to: NodeLife;
}

/** A former primary that is now a replica, and until when it pauses the balancer. */
interface Deposed {
  readonly life: NodeLife;
  readonly untilMs: number;
}

export class PrimaryBalancer {
  readonly #self: NodeLife;
  readonly #timing: BalanceTiming;
  readonly #waits: DoublingPauses;
  #topology: Topology | undefined;
  /** When to look for a hand-over; Infinity if this topology has none for this node. */
  #dueMs = Number.POSITIVE_INFINITY;
  #waitMs: number;
  #deposed: Deposed[] = [];

  constructor(self: NodeLife, timing: BalanceTiming = balanceDefaults) {
    this.#self = self;
    this.#timing = timing;
    this.#waits = new DoublingPauses(timing.calmMs, timing.pauseMs);
    this.#waitMs = this.#waits.nextMs();
  }

  /** Every node calls this on each tick. Returns the replica to which this node should hand its shard over now. */
  tick(topology: Topology | undefined, { monotonicMs }: Pick<Clocks, 'monotonicMs'>): NodeId | undefined {
    if (topology === undefined) return undefined;
    if (topology !== this.#topology) this.#learn(topology, monotonicMs);
    if (monotonicMs < this.#dueMs || this.isPaused(monotonicMs)) return undefined;
    const next = nextHandOver(topology);
    if (next === undefined || !isSameLife(next.from, this.#self)) {
      this.#dueMs = Number.POSITIVE_INFINITY;
      return undefined;
    }
    // Each attempt pauses writes, so one that keeps failing must become rare.
    this.#waitMs = this.#waits.nextMs();
    this.#dueMs = monotonicMs + this.#waitMs;
    return next.to.node;
  }

  protected isPaused(nowMs: number): boolean {
    return this.#deposed.some(({ untilMs }) => nowMs < untilMs);
  }

  #learn(topology: Topology, nowMs: number): void {
    const before = this.#topology;
    this.#topology = topology;
    const replicas = new Map(
      topology.shards.flatMap((shard) => shard.replicas.map((one) => [one.node, one])),
    );
    const isReplica = (life: NodeLife): boolean => isSameLife(replicas.get(life.node), life);
    this.#deposed = this.#deposed.filter(({ life, untilMs }) => isReplica(life) && nowMs < untilMs);
    const former = before?.shards.flatMap(({ primary }) => (primary && isReplica(primary) ? [primary] : []));
    if (before !== undefined && former !== undefined && former.length > 0) {
      const planned = nextHandOver(before);
      for (const life of former)
        if (!isSameLife(planned?.from, life))
          this.#deposed.push({ life, untilMs: nowMs + this.#timing.pauseMs });
    }
    if (isReplica(this.#self)) {
      this.#waits.reset();
      this.#waitMs = this.#waits.nextMs();
    }
    this.#dueMs = nowMs + this.#waitMs;
  }
}

/** A hand-over, and the machine that gains a primary by it. */
interface Link extends PlannedHandOver {
  readonly host: string;
}

/**
 * Returns the next hand-over towards an even spread, or undefined if there is none or the cluster is busy.
 *
 * The spread improves when a machine passes a primary to one that has at least two fewer. If the two share no shard,
 * that takes a chain of hand-overs through other machines. The last link of the shortest chain goes first. What remains
 * is a shorter chain, so the following topologies continue it, and no primary moves back and forth.
 */
export function nextHandOver(topology: Topology): PlannedHandOver | undefined {
  if (!isAtRest(topology)) return undefined;
  const hosts = hostsOf(topology);
  const hostOf = ({ node }: NodeLife): string => hosts.get(node) as string;
  const primaries = countByHost(topology.shards.map(({ primary }) => hostOf(primary as NodeLife)));
  const links = new Map<string, Link[]>([...primaries.keys()].map((host) => [host, []]));
  for (const { primary, replicas } of topology.shards) {
    const from = primary as NodeLife;
    for (const to of replicas) links.get(hostOf(from))?.push({ from, to, host: hostOf(to) });
  }
  const levels = [...new Set(primaries.values())].filter((count) => count >= 2).sort((a, b) => b - a);
  const chains = levels.flatMap((level) => shortestChain(level, primaries, links) ?? []);
  return lowest(chains, ({ length }) => [length])?.last;
}

/** Searches breadth first, from the machines that have `level` primaries to one that has at least two fewer. */
function shortestChain(
  level: number,
  primaries: HostCounts,
  links: ReadonlyMap<string, readonly Link[]>,
): { readonly length: number; readonly last: Link } | undefined {
  let frontier = [...primaries.keys()].filter((host) => primaries.of(host) === level);
  const seen = new Set(frontier);
  for (let length = 1; frontier.length > 0; length++) {
    const reached = frontier.flatMap((host) => links.get(host) ?? []).filter(({ host }) => !seen.has(host));
    const last = lowest(reached, ({ host }) => [primaries.of(host)]);
    if (last !== undefined && primaries.of(last.host) <= level - 2) return { length, last };
    frontier = [...new Set(reached.map(({ host }) => host))];
    for (const host of frontier) seen.add(host);
  }
  return undefined;
}

function isAtRest(topology: Topology): boolean {
  const { shards, replicasPerShard } = topology;
  return (
    shards.every(
      ({ primary, replicas }) =>
        primary !== undefined &&
        replicas.length <= replicasPerShard &&
        replicas.every(({ isInSync }) => isInSync),
    ) && !isResizing(topology)
  );
}

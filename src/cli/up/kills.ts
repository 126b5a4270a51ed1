/**
 * Kills a primary when the user asks for it, and reports how long the failover took:
 *
 *   Killed 6380 (pid 4712), the primary of shard 2.
 *   shard 2: 6383 took over 1,912 ms after 6380 was killed
 *
 * The failover counts as complete at the time when the new primary recorded that it holds the write lease. That time
 * can be compared with the time of the kill, because all nodes use the clock of this machine.
 */
import type { RandomSource } from '../../base/index.js';
import { type Outcome, portOf, type UpFacts } from './up-text.js';

export interface KillsOptions {
  readonly random: RandomSource;
  readonly pids: () => Iterable<number | undefined>;
  readonly kill: (pid: number) => void;
  readonly print: (line: string) => void;
  /** Is called just before the primary of a shard is killed, and again when the shard has a new primary. */
  readonly announce: (event: FailoverEvent) => void;
  readonly nowMs: () => number;
}

export interface FailoverEvent {
  readonly shard: number;
  readonly step: 'killed' | 'replaced';
}

interface Kill {
  readonly port: string;
  readonly epoch: number;
  readonly atMs: number;
}

export class Kills {
  readonly #options: KillsOptions;
  /** The kills after which no replica has taken over yet, keyed by shard. */
  readonly #open = new Map<number, Kill>();
  #facts: UpFacts | undefined;

  constructor(options: KillsOptions) {
    this.#options = options;
  }

  killPrimary(): Outcome {
    const outcome = this.#kill();
    this.#options.print(outcome.text);
    return outcome;
  }

  #kill(): Outcome {
    const { random, pids, kill, announce, nowMs } = this.#options;
    const running = new Set(pids());
    const victims = (this.#facts?.summary.shards ?? []).flatMap(({ id, epoch, primary, writes }) => {
      const pid = writes === 'yes' ? this.#facts?.pids.get(primary?.node ?? '') : undefined;
      if (primary === undefined || pid === undefined || !running.has(pid) || this.#open.has(id)) return [];
      return [{ id, epoch, pid, port: portOf(primary.address) }];
    });
    const victim = victims[random.below(Math.max(1, victims.length))];
    if (victim === undefined)
      return {
        isDone: false,
        text: 'There is no primary to kill, because no shard is accepting writes right now.',
      };
    const { id, epoch, pid, port } = victim;
    this.#open.set(id, { port, epoch, atMs: nowMs() });
    announce({ shard: id, step: 'killed' });
    kill(pid);
    return { isDone: true, text: `Killed ${port} (pid ${pid}), the primary of shard ${id}.` };
  }

  /** Receives the latest state of the cluster, and reports the failovers that have completed. */
  update(facts: UpFacts): void {
    this.#facts = facts;
    for (const [shard, { port, epoch, atMs }] of this.#open) {
      const primary = newPrimary(shard, epoch, facts);
      if (primary === undefined) continue;
      this.#open.delete(shard);
      const ms = Math.round(primary.atMs - atMs).toLocaleString('en');
      this.#options.print(`shard ${shard}: ${primary.port} took over ${ms} ms after ${port} was killed`);
      this.#options.announce({ shard, step: 'replaced' });
    }
  }
}

/** Finds the node that acquired the write lease of `shard` in an epoch later than `epoch`. */
function newPrimary(
  shard: number,
  epoch: number,
  { history, summary }: UpFacts,
): { readonly port: string; readonly atMs: number } | undefined {
  for (const { event, nodes, atMs } of history) {
    if (event?.kind !== 'lease-acquired' || event.shard !== shard || event.epoch <= epoch) continue;
    const node = summary.nodes.find((one) => one.node === nodes[0]);
    return { port: node === undefined ? '?' : portOf(node.address), atMs };
  }
  return undefined;
}

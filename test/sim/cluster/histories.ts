/** The executed writes of all shards and epochs, for the checkers: see src/cluster/replication/history.ts. */
import type { History } from '#layers/cluster';
import { Violation } from '../checker.js';
import type { ClusterFact } from './facts.js';

export type ExecutedWrite = Extract<ClusterFact, { kind: 'wrote' }>;

/** An epoch of a shard. */
export interface Branch {
  readonly epoch: number;
  readonly from: History;
  /** If some did not fit into the memory of its primary: what it had. */
  readonly part: ReadonlyMap<string, number> | undefined;
  /** The first one follows `from`. */
  readonly writes: ExecutedWrite[];
}

/** The part of a branch that leads to a point. */
export interface BranchPart {
  readonly branch: Branch;
  readonly upTo: number;
}

export class Histories {
  readonly #shards = new Map<number, Map<number, Branch>>();

  note(fact: ClusterFact): void {
    if (fact.kind === 'took-over') this.#begin(fact);
    else if (fact.kind === 'wrote') this.#write(fact);
  }

  branchesOf(shard: number): readonly Branch[] {
    return [...(this.#shards.get(shard)?.values() ?? [])];
  }

  /** The parts that lead to a point, newest epoch first. Writes after `from.offset`, up to `upTo`, belong to it. */
  way(shard: number, { epoch, offset }: History): BranchPart[] {
    const way: BranchPart[] = [];
    let [at, upTo] = [epoch, offset];
    while (at !== 0) {
      const branch = this.#shards.get(shard)?.get(at);
      if (branch === undefined) throw new Violation(`no node began epoch ${at} of shard ${shard}`);
      way.push({ branch, upTo });
      upTo = Math.min(upTo, branch.from.offset);
      at = branch.from.epoch;
    }
    return way;
  }

  #begin({ shard, epoch, from, part }: Extract<ClusterFact, { kind: 'took-over' }>): void {
    const branches = this.#shards.get(shard) ?? new Map<number, Branch>();
    this.#shards.set(shard, branches);
    if (branches.has(epoch)) throw new Violation(`epoch ${epoch} of shard ${shard} was begun twice`);
    branches.set(epoch, { epoch, from, part, writes: [] });
  }

  #write(wrote: ExecutedWrite): void {
    const { shard, epoch, offset } = wrote;
    const branch = this.#shards.get(shard)?.get(epoch);
    if (branch === undefined) throw new Violation(`no node began epoch ${epoch} of shard ${shard}`);
    const expected = branch.from.offset + branch.writes.length + 1;
    if (offset !== expected)
      throw new Violation(`the write after offset ${expected - 1} of shard ${shard} has offset ${offset}`);
    branch.writes.push(wrote);
  }
}

/** In their order. */
export function writesAbove({ branch, upTo }: BranchPart, offset: number): ExecutedWrite[] {
  const { from, writes } = branch;
  return writes.slice(Math.max(0, offset - from.offset), Math.max(0, upTo - from.offset));
}

/** Identifies a write, or a delete that found nothing at this offset. */
export function positionOf(fact: { shard: number; epoch: number; offset: number; key: string }): string {
  return `${fact.shard} ${fact.epoch} ${fact.offset} ${fact.key}`;
}

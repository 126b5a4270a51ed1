/**
 * A complete copy equals the result of all executed writes up to its offset. A replica that is too small for all keys
 * may lack some, and they are lost if it is promoted.
 */
import type { History } from '#layers/cluster';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { type BranchPart, type ExecutedWrite, Histories, writesAbove } from '../histories.js';
import { applyWrite } from '../map-store.js';

const NOTHING: History = { epoch: 0, offset: 0 };

/** Continued while the epoch of the node is the same. */
interface Replay {
  readonly shard: number;
  readonly life: number;
  point: History;
  readonly entries: Map<string, number>;
}

export class PointsOfHistory implements Checker<ClusterFact> {
  readonly name = 'points-of-history';
  readonly #histories = new Histories();
  readonly #replays = new Map<string, Replay>();

  onFact(fact: ClusterFact, { node, life }: Moment): void {
    this.#histories.note(fact);
    if (fact.kind !== 'holds' || fact.held === undefined) return;
    const { shard, held, entries, isPart } = fact;
    const expected = this.#replayTo(shard, held, node, life).entries;
    for (const [key, value] of entries) {
      const other = expected.get(key);
      if (other !== value) throw new Violation(wordsFor(node, shard, held, key, value, other));
    }
    if (isPart || entries.size === expected.size) return;
    for (const [key, value] of expected) {
      if (!entries.has(key)) throw new Violation(wordsFor(node, shard, held, key, undefined, value));
    }
  }

  #replayTo(shard: number, held: History, node: string, life: number): Replay {
    const way = this.#histories.way(shard, held);
    const known = this.#replays.get(node);
    const goesOn =
      known?.shard === shard &&
      known.life === life &&
      known.point.epoch === held.epoch &&
      known.point.offset <= held.offset &&
      known.point.offset >= (way[0]?.branch.from.offset ?? 0);
    const replay = goesOn ? known : { shard, life, point: NOTHING, entries: new Map<string, number>() };
    this.#replays.set(node, replay);
    if (goesOn && way[0] !== undefined) redo(replay.entries, writesAbove(way[0], known.point.offset));
    else redoAll(replay.entries, way);
    replay.point = held;
    return replay;
  }
}

/** Without what a primary that was too small did not have. */
function redoAll(entries: Map<string, number>, way: readonly BranchPart[]): void {
  for (const stretch of [...way].reverse()) {
    const { part } = stretch.branch;
    if (part !== undefined) {
      entries.clear();
      for (const [key, value] of part) entries.set(key, value);
    }
    redo(entries, writesAbove(stretch, 0));
  }
}

function redo(entries: Map<string, number>, writes: readonly ExecutedWrite[]): void {
  for (const write of writes) applyWrite(entries, write);
}

function wordsFor(
  node: string,
  shard: number,
  { epoch, offset }: History,
  key: string,
  value: number | undefined,
  expected: number | undefined,
): string {
  return `${node} holds ${value ?? 'nothing'} for ${key}; its history has ${expected ?? 'nothing'} at offset ${offset} of epoch ${epoch} of shard ${shard}`;
}

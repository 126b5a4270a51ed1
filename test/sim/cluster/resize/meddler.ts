/**
 * Causes trouble on a node just while it moves slots. Random clients and faults cause the same, but they seldom hit the
 * few milliseconds that matter. The meddler does only what clients, operators, the network or a slow thread could do.
 */
import { Random } from '#layers/base';
import type { TagChangeKind } from '#layers/cluster';
import type { SlotSpan } from '#layers/topology';
import { chance, pick, some, textHash } from '../../random-streams.js';
import type { ClientQuestion } from '../messages.js';
import { isInRanges } from '../slot-of.js';
import { drawTags, TAGS } from './fan-out-client.js';
import type { ResizeShape } from './resize-experiment.js';

const REMEMBERED_INPUTS = 12;
const MAX_DELAY_MS = 1_000;
const FLUSH_SHARE = 0.04;
const TAG_CHANGES: readonly (readonly TagChangeKind[])[] = [['delete'], ['expire'], ['expire', 'delete']];
const TAG_CHANGE_SHARE = 0.2;
/** The share of the moving keys that are written at once. */
const WRITTEN_SHARE = 0.25;

/** `I` is what the node receives from the other side of a move. */
export class Meddler<I> {
  readonly #shape: ResizeShape | undefined;
  readonly #random: Random;
  #inputs: I[] = [];

  /** `life` is unique for each start of a node. */
  constructor(life: string, shape: ResizeShape | undefined) {
    this.#shape = shape;
    this.#random = new Random(textHash(`meddler of ${life}`));
  }

  /** Returns whether an input is lost, as when a connection breaks. */
  loses(input: I): boolean {
    this.#inputs = [...this.#inputs.slice(1 - REMEMBERED_INPUTS), input];
    return this.#acts(0.2);
  }

  /** Sometimes returns an earlier input, which arrives late or again. */
  echo(): I | undefined {
    return this.#acts(1) ? pick(this.#random, this.#inputs) : undefined;
  }

  /** Returns for how long the proposal of the source, or the topology that the target waits for, is held up. */
  delayMs(): number {
    return this.#acts(1) ? this.#random.below(MAX_DELAY_MS) : 0;
  }

  /** Returns requests that reach the source or the target while these slots move. */
  requests(ranges: readonly SlotSpan[]): ClientQuestion[] {
    if (this.#shape === undefined || !this.#acts(2)) return [];
    const { log, keys, uncheckedShare } = this.#shape;
    if (chance(this.#random, FLUSH_SHARE)) return [{ kind: 'client/flush', id: log.nextId() }];
    if (chance(this.#random, TAG_CHANGE_SHARE)) {
      const [tag, isChecked] = [pick(this.#random, TAGS), !chance(this.#random, uncheckedShare)];
      return pick(this.#random, TAG_CHANGES).map((kind) => ({
        kind: 'client/change-tag',
        id: log.nextId(),
        change: { tag, kind, isChecked },
      }));
    }
    const moving = keys.filter((key) => isInRanges(ranges, key));
    return some(this.#random, moving, WRITTEN_SHARE).map((key) => this.#write(log.nextId(), key));
  }

  /** Sometimes returns a tag that the node evicts. */
  evictedTag(): string | undefined {
    return this.#acts(0.2) ? pick(this.#random, TAGS) : undefined;
  }

  /** Half of the evictions are followed by a scan, which skips the values of the evicted tag. */
  afterEviction(): ClientQuestion[] {
    const log = this.#shape?.log;
    return log && chance(this.#random, 0.5) ? [{ kind: 'client/scan', id: log.nextId(), after: '' }] : [];
  }

  /** Returns whether the target hands its shard over while the source is proposing the move. */
  handsOver(): boolean {
    return this.#acts(0.5);
  }

  /** Returns deletes of keys that have just moved to this node, and that near caches may still hold. */
  deletes(keys: Iterable<string>): ClientQuestion[] {
    const log = this.#shape?.log;
    if (log === undefined) return [];
    return [...keys]
      .filter(() => this.#acts(2))
      .map((key) => ({ kind: 'client/delete', id: log.nextId(), key }));
  }

  #write(id: number, key: string): ClientQuestion {
    const [die, tags] = [this.#random.below(100), drawTags(this.#random)];
    if (die < 15) return { kind: 'client/delete', id, key };
    return { kind: 'client/write', id, key, value: id, needsAll: die % 4 === 0, ...(die < 45 && { tags }) };
  }

  #acts(weight: number): boolean {
    const shape = this.#shape;
    return shape !== undefined && !shape.log.isHealed && chance(this.#random, weight * shape.meddling);
  }
}

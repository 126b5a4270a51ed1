/**
 * Estimates when each entry was last used. Entries have no room for a timestamp. But the LRU list is ordered by that
 * time, so it is enough to store the times of a few marked entries.
 *
 *   newest                                                      oldest
 *     e   e   |   MARK 10:15:03.5   e   e   |   MARK 09:40:00.0   e
 *     now     |   used since 10:15:03.5     |   used since 09:40
 *
 * - A section contains the entries that were used within a quarter of a second. Its newest entry is marked when the
 *   next section begins. When that entry is used again or removed, the mark moves to the next older entry of the
 *   section.
 * - When there are too many sections, neighbors are merged. A merged section may span 2 % of its age.
 * - One in 256 used entries, chosen at random, also keeps its time, so that a search in a long section ends soon.
 *
 * Cost: up to 300 KB for sections, and 0.2 bytes per entry for samples.
 */
import { Random } from '../base/index.js';
import type { Arena } from './arena.js';
import { MARKED, NEWER, type Ref, STATE } from './layout.js';

const SECTION_MS = 250;
/** More than remain after joining: some 1,700 for ten years. */
export const MAX_SECTIONS = 4096;
/** A joined section is shorter than this share of its age. */
const COARSENESS = 1 / 50;
export const SAMPLED_ONE_OF = 256;

export class UseTimes {
  readonly #arena: Arena;
  /** By newest entry of each section but the last: when it began, in ms since the epoch. */
  protected readonly sections = new Map<Ref, number>();
  protected readonly samples = new Map<Ref, number>();
  readonly #random = new Random(SAMPLED_ONE_OF);
  #now = 0;
  /** Begin and end of the last section, which has no mark yet. */
  #beginMs = 0;
  #endMs = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  /** Sets the time, which may also go back. Returns whether the next use begins a section. */
  setNow(ms: number): boolean {
    if (ms < this.#now) this.#endMs = ms;
    this.#now = ms;
    return ms >= this.#endMs;
  }

  /** An entry was used, and is now before `older` (0: none). Returns how many uses need not be reported after it. */
  used(ref: Ref, older: Ref, untilSample: number): number {
    if (untilSample === 0) {
      this.samples.set(ref, this.#now);
      this.#mark(ref);
    }
    if (this.#now >= this.#endMs) {
      this.#endSection(older, this.#beginMs);
      this.#beginMs = this.#now;
      this.#endMs = this.#now + SECTION_MS;
      if (this.sections.size > MAX_SECTIONS) this.#joinSections();
    }
    return untilSample > 0 ? untilSample - 1 : this.#random.below(2 * SAMPLED_ONE_OF - 1);
  }

  /** A marked entry is removed from before `older` (0: it was the oldest). */
  left(ref: Ref, older: Ref): void {
    this.#unmark(ref);
    this.samples.delete(ref);
    const beginMs = this.sections.get(ref);
    if (beginMs === undefined) return;
    this.sections.delete(ref);
    this.#endSection(older, beginMs);
  }

  moved(from: Ref, to: Ref): void {
    for (const times of [this.sections, this.samples]) {
      const ms = times.get(from);
      if (ms === undefined) continue;
      times.delete(from);
      times.set(to, ms);
    }
  }

  clear(): void {
    this.sections.clear();
    this.samples.clear();
  }

  /** In ms since the epoch, right to 2 % of its age or a quarter of a second. */
  lastUse(ref: Ref): number {
    for (let near = ref; near !== 0; ) {
      const words = this.#arena.wordsOf(near);
      const at = this.#arena.wordAt(near);
      if (words[at + STATE] & MARKED) return this.samples.get(near) ?? this.sections.get(near) ?? this.#now;
      near = words[at + NEWER];
    }
    return this.#beginMs;
  }

  #endSection(last: Ref, beginMs: number): void {
    if (last === 0 || this.sections.has(last)) return;
    this.sections.set(last, beginMs);
    this.#mark(last);
  }

  #joinSections(): void {
    const sections = [...this.sections].sort((a, b) => a[1] - b[1]);
    let beginMs = sections[0][1];
    for (let i = 0; i < sections.length - 1; i++) {
      const [ref] = sections[i];
      const endMs = sections[i + 2]?.[1] ?? this.#beginMs;
      if (endMs - beginMs < (this.#now - endMs) * COARSENESS) {
        this.sections.delete(ref);
        if (!this.samples.has(ref)) this.#unmark(ref);
      } else {
        this.sections.set(ref, beginMs);
        beginMs = sections[i + 1][1];
      }
    }
    this.sections.set(sections[sections.length - 1][0], beginMs);
  }

  #mark(ref: Ref): void {
    this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + STATE] |= MARKED;
  }

  #unmark(ref: Ref): void {
    this.#arena.wordsOf(ref)[this.#arena.wordAt(ref) + STATE] &= ~MARKED;
  }
}

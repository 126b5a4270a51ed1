/** Follows the steps of a NameMap, each at most once, and collects what they do. */
import type { NameMap, Outcome } from './name-map.pure.js';
import type { Effect } from './uses.pure.js';

export class Walk {
  readonly effects = new Set<Effect>();
  /** The OIDs of the relations that may change, whether they are published or not. */
  readonly changed = new Set<string>();
  /** The OIDs of the relations that are written in more than one way, for example by a statement and by its trigger. */
  readonly changedTwice = new Set<string>();
  unclear: string | undefined;
  readonly #map: NameMap | undefined;
  readonly #visited = new Set<string>();

  constructor(map: NameMap | undefined) {
    this.#map = map;
  }

  get writes(): boolean {
    return this.unclear !== undefined || this.changed.size > 0 || this.effects.has('unpublished');
  }

  follow(start: Outcome): void {
    const pending = [start];
    for (const { next, effects = [], unclear } of pending) {
      this.unclear ??= unclear;
      for (const effect of effects) this.effects.add(effect);
      for (const step of next) for (const outcome of this.#enter(step)) pending.push(outcome);
    }
  }

  #enter(step: string): readonly Outcome[] {
    const [verb, oid] = step.split(' ');
    if (this.#visited.has(step)) {
      if (verb !== 'read' && verb !== 'call') this.changedTwice.add(oid);
      return [];
    }
    this.#visited.add(step);
    if (verb === 'change') this.changed.add(oid);
    return this.#map?.outcomesOf(step) ?? [];
  }
}

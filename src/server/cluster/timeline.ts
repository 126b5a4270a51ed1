/** What a node decided and why, for people. Only the newest entries are kept. */

/** Hours of a quiet cluster, minutes of one in trouble. */
const MAX_ENTRIES = 500;
/** Notes may quote what other nodes sent. */
const MAX_TEXT_LENGTH = 1_000;

export interface TimelineEntry {
  readonly atMs: number;
  readonly text: string;
  /** Version of the topology that caused it, the same on all nodes. */
  readonly version?: number;
}

export class Timeline {
  #entries: TimelineEntry[] = [];

  add(atMs: number, text: string, version?: number): void {
    this.#entries.push({
      atMs,
      text: text.slice(0, MAX_TEXT_LENGTH),
      ...(version !== undefined && { version }),
    });
    if (this.#entries.length >= 2 * MAX_ENTRIES) this.#entries = this.entries.slice();
  }

  /** Oldest first. */
  get entries(): readonly TimelineEntry[] {
    return this.#entries.slice(-MAX_ENTRIES);
  }
}

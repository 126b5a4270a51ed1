/** Records what a node decided and why, for operators to read. Only the newest entries are kept. */

/** This covers hours in a quiet cluster, and minutes in one that is in trouble. */
const MAX_ENTRIES = 500;
/** Entries are truncated, because they may quote what other nodes sent. */
const MAX_TEXT_LENGTH = 1_000;

/** One event in `ClusterStatus.timeline`. */
export interface TimelineEntry {
  /** The time of the event according to the node's wall clock, in milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** A human-readable description of the event. Its wording may change between versions. */
  readonly text: string;
  /**
   * The version of the topology that contains the change, if the event is a topology change. The version is the same on
   * all nodes.
   */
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

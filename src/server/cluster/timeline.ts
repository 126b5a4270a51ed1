/** Records what a node decided and why, for operators to read. Only the newest entries are kept. */
import type { AgentEvent } from '../../cluster/index.js';
import type { TopologyEvent } from '../../topology/index.js';

/** This covers hours in a quiet cluster, and minutes in one that is in trouble. */
const MAX_ENTRIES = 500;
/** Entries are truncated, because they may quote what other nodes sent. */
const MAX_TEXT_LENGTH = 1_000;

/** An entry with a `version` has a `TopologyEvent`. Readers must ignore the kinds that they do not know. */
export type TimelineEvent = TopologyEvent | AgentEvent;

/** One event in `ClusterStatus.timeline`. */
export interface TimelineEntry {
  /** The time of the event according to the node's wall clock, in milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** A human-readable description of the event. Do not parse it, because its wording is not part of the API. */
  readonly text: string;
  /**
   * The version of the topology that contains the change, if the event is a topology change. The version is the same on
   * all nodes.
   */
  readonly version?: number;
  /**
   * What `text` says, as data. It is missing from notes that are only for people, and from all entries of nodes that run
   * an earlier release.
   *
   * @internal
   */
  readonly event?: TimelineEvent;
}

export class Timeline {
  #entries: TimelineEntry[] = [];

  add(entry: TimelineEntry): void {
    this.#entries.push({ ...entry, text: entry.text.slice(0, MAX_TEXT_LENGTH) });
    if (this.#entries.length >= 2 * MAX_ENTRIES) this.#entries = this.entries.slice();
  }

  /** The oldest entry comes first. */
  get entries(): readonly TimelineEntry[] {
    return this.#entries.slice(-MAX_ENTRIES);
  }
}

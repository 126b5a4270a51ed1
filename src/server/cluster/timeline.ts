/** Records what a node decided and why, for operators to read. Only the newest entries are kept. */
import type { AgentEvent } from '../../cluster/index.js';
import type { TopologyEvent } from '../../topology/index.js';
import type { ClusterStatus, TimelineEntry } from './serving/cluster-status.js';

/** This covers hours in a quiet cluster, and minutes in one that is in trouble. */
const MAX_ENTRIES = 500;
/** Entries are truncated, because they may quote what other nodes sent. */
const MAX_TEXT_LENGTH = 1_000;

/** An entry with a `version` has a `TopologyEvent` or a recovery. Readers must ignore the kinds that they do not know. */
export type TimelineEvent = TopologyEvent | { readonly kind: 'cluster-recovered' } | AgentEvent;

/** An entry as nodes record and send it. The package exports only `TimelineEntry`, so that the events can change. */
export interface EntryWithEvent extends TimelineEntry {
  /** What `text` says, as data. It is missing from notes that are only for people. */
  readonly event?: TimelineEvent;
}

/** The reply to CLUSTER STATUS, as the admin layer reads it. */
export interface StatusWithEvents extends ClusterStatus {
  readonly timeline: readonly EntryWithEvent[];
}

export class Timeline {
  #entries: EntryWithEvent[] = [];

  add(entry: EntryWithEvent): void {
    this.#entries.push({ ...entry, text: entry.text.slice(0, MAX_TEXT_LENGTH) });
    if (this.#entries.length >= 2 * MAX_ENTRIES) this.#entries = this.entries.slice();
  }

  /** The oldest entry comes first. */
  get entries(): readonly EntryWithEvent[] {
    return this.#entries.slice(-MAX_ENTRIES);
  }
}

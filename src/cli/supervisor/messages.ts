/**
 * The messages that a supervisor and its nodes exchange over their IPC channel. Both sides ignore unknown messages.
 *
 *   supervisor                          node
 *   start, with the settings ─────────> starts to listen
 *                            <───────── ready
 *                            <───────── heartbeat, every second
 *   report ───────────────────────────> shows it in INFO and in its metrics
 *   reload, with the settings ────────> applies the security settings
 *   reread ───────────────────────────> reads its own settings again, as on SIGHUP
 *   stop ─────────────────────────────> hands its shard over, and drains its clients
 *                            <───────── drained
 *   leave, once all are drained ──────> leaves the cluster, and exits
 *
 * The nodes leave together, because one of them may be the leader, which the others need for their hand-overs.
 */
import type { HostReport } from '../../server/index.js';
import type { Settings } from '../settings/options-table.js';

/** The flag of `nuthatch start` that makes it wait for the message `start`. The help does not list it. */
export const SUPERVISED_FLAG = '--supervised';

/** The configuration of a node of `nuthatch start --processes`. It is sent as a message because it contains secrets. */
export interface Assignment {
  readonly settings: Settings;
  /** The client ports of all nodes of this supervisor. */
  readonly ports: readonly number[];
}

export type SupervisorMessage =
  | { readonly kind: 'start'; readonly assignment: Assignment | undefined }
  | { readonly kind: 'reload'; readonly settings: Settings }
  | { readonly kind: 'report'; readonly report: HostReport }
  | { readonly kind: 'reread' | 'stop' | 'leave' };

export interface NodeMessage {
  readonly kind: 'ready' | 'heartbeat' | 'drained';
}

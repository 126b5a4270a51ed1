/**
 * A history is a period in which a server loses no acknowledged write. A restart or a promotion begins a new one, whose data may
 * still have what was deleted. Each loaded value and each load lease therefore carries the stamp of its history:
 *
 *   4103958217730462
 *   |       eight digits from `run_id`, which changes with each restart
 *   eight digits from `master_replid`, which changes with each restart and promotion, and which replicas share
 *
 * The replication ID also changes when a primary gets its first replica or has lost its last one. The second part shows that
 * nothing was lost then. Since the stamps are compared with INFO, their safety depends on no clock and on no stored record.
 */

import { ID_DIGITS, STAMP_DIGITS } from '../lua/history.js';

const MS_PER_SECOND = 1_000;

export interface History {
  readonly stamp: string;
  /** The first part of the stamp. */
  readonly id: string;
  readonly isPrimary: boolean;
  /** If this is false, the history began when the server started. */
  readonly mayBePromoted: boolean;
  /** True if the history began without any data, so that it has brought nothing back. */
  readonly beganEmpty: boolean;
  /** The latest time at which the history can have begun, on the `leaseClock`. It is lowered when more becomes known. */
  beganMs: number;
}

/** Parses a reply to INFO that arrived at `nowMs`. Returns undefined if the server does not reveal its history. */
export function parseHistory(info: string, nowMs: number): History | undefined {
  const field = (name: string): string | undefined => fieldIn(info, name);
  const [id, run] = [historyIdIn(info), digitsOf(field('run_id'))];
  if (id === undefined || run === undefined) return undefined;
  const isPrimary = field('role') === 'master';
  // The server forgets its previous ID an hour after its last replica has left.
  const mayBePromoted =
    !isPrimary ||
    /[^0]/.test(field('master_replid2') ?? '') ||
    Number(field('total_net_repl_input_bytes')) > 0;
  const hasLoaded = field('rdb_last_load_keys_loaded') !== '0' || field('aof_enabled') !== '0';
  // The uptime is the difference of two times that are rounded down to seconds.
  const fractionMs = (Number(field('server_time_usec') ?? 0) / 1_000) % MS_PER_SECOND;
  const uptimeMs = Math.max(0, (Number(field('uptime_in_seconds') ?? 0) - 1) * MS_PER_SECOND + fractionMs);
  return {
    stamp: id + run,
    id,
    isPrimary,
    mayBePromoted,
    beganEmpty: !mayBePromoted && !hasLoaded && field('loading') !== '1',
    beganMs: mayBePromoted ? nowMs : nowMs - uptimeMs,
  };
}

/** Returns the `id` of the history in a reply to INFO, which needs only the section on replication. */
export function historyIdIn(info: string): string | undefined {
  return digitsOf(fieldIn(info, 'master_replid'));
}

export function isStampOf(stamp: string, history: History): boolean {
  if (stamp.startsWith(history.id)) return true;
  return !history.mayBePromoted && stamp.slice(ID_DIGITS) === history.stamp.slice(ID_DIGITS);
}

/** Returns the token of a load lease as it leaves the driver. lua/history.ts has the same format. */
export function stampToken(token: string, stamp: string | undefined): string {
  return stamp === undefined ? token : `${stamp}@${token}`;
}

export function stampIn(token: string): string | undefined {
  return token[STAMP_DIGITS] === '@' ? token.slice(0, STAMP_DIGITS) : undefined;
}

/** Undoes `stampToken`. */
export function bareToken(token: string): string {
  return token.slice(token.indexOf('@') + 1);
}

function fieldIn(info: string, name: string): string | undefined {
  return new RegExp(`^${name}:(\\w+)`, 'm').exec(info)?.[1];
}

/** The digits are decimal because a tag header can hold nothing else (see tags/tag-format.ts). */
function digitsOf(id: string | undefined): string | undefined {
  if (id === undefined || !/^[\da-f]{8}/.test(id)) return undefined;
  return String(Number.parseInt(id.slice(0, 8), 16) % 10 ** ID_DIGITS).padStart(ID_DIGITS, '0');
}

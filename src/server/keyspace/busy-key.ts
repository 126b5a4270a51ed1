/**
 * Names the key that keeps a node busy for some seconds: with writes, which only the program can divide, or with reads that
 * near caches and the other copies do not relieve enough.
 */
import { performance } from 'node:perf_hooks';
import type { HotKey } from '../../store/index.js';
import type { Log } from '../config/options.js';
import type { Outbox } from '../connection/outbox.js';
import type { Session } from '../connection/session.js';
import { LogLimit } from '../log-limit.js';
import { quotedKey } from '../quoting.js';

const BUSY_FROM = 0.9;
/** Share of the whole load. */
const LOAD_FROM = 0.25;
const CHECK_MS = 1000;
/** Within this time, hot reads are relieved. */
const NAMED_AFTER_MS = 5_000;
/** The key is still named for this time, since the load of a busy node varies. */
const KEPT_MS = 10_000;
const LOG_EVERY_MS = 60_000;
const PUSH_BYTES = 64;

export interface BusyWith {
  readonly key: HotKey;
  readonly by: 'reads' | 'writes';
}

export class BusyKey {
  /** Undefined: the node was not busy in the last seconds, or with other things. */
  found: BusyWith | undefined;
  /** Called with each warning in the log. */
  onWarning: (found: BusyWith) => void = () => {};
  readonly #log: Log;
  readonly #busyShare: () => number;
  #checkedMs = Number.NEGATIVE_INFINITY;
  /** When the node became busy with one key, and when it last was. */
  #sinceMs = 0;
  #busyMs = Number.NEGATIVE_INFINITY;
  readonly #logLimit = new LogLimit({ periodMs: LOG_EVERY_MS });

  /** `busyShare`: the part of the time in which the node was busy since the last call. */
  constructor(log: Log, busyShare: () => number = eventLoopShare()) {
    this.#log = log;
    this.#busyShare = busyShare;
  }

  check(nowMs: number, hot: readonly HotKey[], load: number): void {
    if (nowMs - this.#checkedMs < CHECK_MS) return;
    this.#checkedMs = nowMs;
    const isBusy = this.#busyShare() >= BUSY_FROM;
    const most = isBusy ? mostOf(hot, load * LOAD_FROM) : undefined;
    const isOver = nowMs - this.#busyMs >= KEPT_MS;
    if (most === undefined) {
      if (isOver) this.found = undefined;
      return;
    }
    if (isOver) this.#sinceMs = nowMs;
    this.#busyMs = nowMs;
    if (nowMs - this.#sinceMs < NAMED_AFTER_MS) return;
    this.found = most;
    if (!this.#logLimit.passes('busy', nowMs)) return;
    this.#warn(most);
    this.onWarning(most);
  }

  #warn({ key: { db, key, reads, writes }, by }: BusyWith): void {
    this.#log.warn(`The ${by} of one key keep this node busy. Run nuthatch hotkeys for advice.`, {
      key: quotedKey(key),
      db,
      readsPerSecond: Math.round(reads),
      writesPerSecond: Math.round(writes),
    });
  }
}

/** Pushes `[busy, by, key]` to the clients that have asked for pushes by LEASE.ACKS PUSH. */
export function pushBusyKey(
  { key: { db, key }, by }: BusyWith,
  sessions: Iterable<Session>,
  outbox: Outbox,
): void {
  for (const session of sessions) {
    if (session.pushedAcks === undefined || session.protocol !== 3 || session.db !== db) continue;
    if (!session.user.maySee(key)) continue;
    const out = outbox.tryPush(session, PUSH_BYTES + key.length);
    out?.push(3);
    for (const text of ['busy', by, key]) out?.bulkText(text);
  }
}

function mostOf(hot: readonly HotKey[], minLoad: number): BusyWith | undefined {
  let most: BusyWith | undefined;
  let mostLoad = minLoad;
  for (const key of hot) {
    for (const by of ['reads', 'writes'] as const) {
      const load = key[by] * key.loadPerOperation;
      if (load < mostLoad) continue;
      most = { key, by };
      mostLoad = load;
    }
  }
  return most;
}

function eventLoopShare(): () => number {
  let last = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, last);
    last = now;
    return utilization;
  };
}

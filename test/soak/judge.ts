/**
 * Judges the events of the soak test while it runs, and forgets what no later event can need. All times are milliseconds of the
 * machine's monotonic clock.
 *
 * A read must reflect every change that was due when it began. No fault excuses a stale read.
 *
 * A load needs a cause that has occurred since the previous load of its key. Each change is the cause of one load per key:
 *
 *   process 1   load ──── delete ──── load            needed
 *   process 2                           load          extra, and a failure unless a disturbance overlaps the two loads
 */
import type { Outcome } from '#layers/client';
import { nowNs } from '../harness/rows.js';
import { LONG_TTL_MS, type Versions } from './keys.js';

export const nowMs = (): number => nowNs() / 1e6;

export interface Span {
  readonly startMs: number;
  /** It is infinite until the end is known. */
  endMs: number;
}

/** A write to a row, and its invalidation. It ends when the guarantees say that reads must reflect it. */
export interface Change extends Span {
  readonly row: string;
  readonly method: string;
  /** The keys that it invalidates. */
  readonly keys: readonly string[];
  /** For this long after its end, a read with the outcome `stale` may still miss it. */
  readonly graceMs: number;
  /** It is 0 until the write has been committed. */
  version: number;
}

/** A period in which extra loads and errors are allowed. A `delay` is one that the library has counted. */
export interface Disturbance extends Span {
  readonly kind: 'fault' | 'eviction' | 'delay';
  readonly mayLoseWrites?: boolean;
}

/** An event starts with its call. A load ends when its loader begins, so the load lease was granted within that span. */
export type Event = Span & { readonly source: string; readonly key: string } & (
    | { readonly kind: 'read'; readonly outcome: Outcome | undefined; readonly versions: Versions }
    | { readonly kind: 'load'; readonly ttlMs: number }
    | { readonly kind: 'error' | 'loss'; readonly text: string }
  );

type Read = Extract<Event, { kind: 'read' }>;
type Load = Extract<Event, { kind: 'load' }>;

export const CAUSES = {
  first: 'needed: first read of the key',
  invalidation: 'needed: invalidation',
  expiry: 'needed: expiry or early refresh',
  eviction: 'needed: eviction',
  fault: 'extra: fault',
  delay: 'extra: delay that the library has counted',
  none: 'extra: no reason',
} as const;

type Cause = keyof typeof CAUSES;

export const UNDISTURBED_RELOADS = 'Reloads that no disturbance could have excused';

interface KeyHistory {
  recent: Event[];
  /** The latest loads, with the newest one last. */
  loads: Load[];
  /** The changes that have not been the only cause of a load of this key. */
  unused: Change[];
  /** Those that have been one of several causes. They must not make the further loads of a fault look needed. */
  readonly counted: WeakSet<Change>;
}

/** No value lives this long, and no call takes this long. */
export const KEPT_MS = 2 * LONG_TTL_MS;
/** Jitter takes up to a tenth of the TTL, and an early refresh up to half of the rest. */
const EARLIEST_REFRESH = 0.45;
/** Loads that are closer than this are duplicates, because no node evicts a value so soon. */
const EARLIEST_EVICTION_MS = 100;
const SHOWN_EVENTS = 8;

export interface JudgeOptions {
  /** Times are printed relative to this one. */
  readonly zeroMs: number;
  readonly count: (name: string) => void;
  readonly fail: (kind: string, describe: () => string) => void;
}

export class Judge {
  readonly #options: JudgeOptions;
  readonly #keys = new Map<string, KeyHistory>();
  readonly #changes = new Map<string, Change[]>();
  #disturbances: Disturbance[] = [];
  #waiting: Event[] = [];

  constructor(options: JudgeOptions) {
    this.#options = options;
  }

  /** The number of records in memory. */
  get size(): number {
    return this.#keys.size + [...this.#changes.values()].flat().length + this.#disturbances.length;
  }

  add(event: Event): void {
    this.#waiting.push(event);
  }

  /** The caller sets the version and the end later. */
  addChange(change: Change): void {
    this.#changes.set(change.row, [...(this.#changes.get(change.row) ?? []), change]);
    for (const key of change.keys) this.#historyOf(key).unused.push(change);
  }

  addDisturbance(disturbance: Disturbance): void {
    if (disturbance.kind === 'delay' && this.#disturbancesIn(disturbance).length === 0)
      this.#options.count('Delays that began in a calm period');
    this.#disturbances.push(disturbance);
  }

  /** Judges the events that have ended by this time, in the order of their ends. */
  judgeUntil(untilMs: number): void {
    const ready = this.#waiting.filter(({ endMs }) => endMs <= untilMs);
    this.#waiting = this.#waiting.filter(({ endMs }) => endMs > untilMs);
    for (const event of ready.sort((a, b) => a.endMs - b.endMs)) {
      const history = this.#historyOf(event.key);
      if (history.recent.push(event) > SHOWN_EVENTS) history.recent.shift();
      if (event.kind === 'read') this.#judgeRead(event);
      else if (event.kind === 'load') this.#judgeLoad(event, history);
      else this.#judgeMishap(event);
    }
    this.#forgetBefore(untilMs - KEPT_MS);
  }

  #judgeRead(read: Read): void {
    this.#options.count(`Reads, ${read.outcome}`);
    for (const [row, version] of Object.entries(read.versions)) {
      const isMissed = (change: Change): boolean =>
        change.version > version &&
        change.endMs + (read.outcome === 'stale' ? change.graceMs : 0) < read.startMs;
      const missed = this.#changes.get(row)?.find(isMissed);
      if (missed === undefined) continue;
      this.#fail(`stale read after ${missed.method}`, read, [missed]);
      return;
    }
  }

  #judgeLoad(load: Load, history: KeyHistory): void {
    const cause = this.#takeCause(load, history);
    if (history.loads.push(load) > SHOWN_EVENTS) history.loads.shift();
    this.#options.count(`Loads, ${CAUSES[cause]}`);
    if (cause === 'none') this.#fail('extra load in a calm period', load);
  }

  #takeCause(load: Load, { loads, unused, counted }: KeyHistory): Cause {
    const previous = loads.at(-1);
    if (previous === undefined) return 'first';
    // Two loaders may begin in the opposite order of their load leases.
    const since = { startMs: Math.min(previous.startMs, load.startMs), endMs: load.endMs };
    const kinds = this.#disturbancesIn(since).map(({ kind }) => kind);
    if (kinds.length === 0) this.#options.count(UNDISTURBED_RELOADS);
    const other = causeWithoutChange(load.endMs - previous.endMs, load.ttlMs, kinds);
    // The changes that end later remain for later loads.
    const [change] = unused
      .filter((one) => overlap(one, since) && (other === 'none' || !counted.has(one)))
      .sort((a, b) => a.endMs - b.endMs);
    if (change === undefined) return other;
    // If the load has another cause too, the change may still be in flight, and invalidate its result.
    if (other === 'none') unused.splice(unused.indexOf(change), 1);
    else counted.add(change);
    return 'invalidation';
  }

  #judgeMishap(event: Event): void {
    const disturbances = this.#disturbancesIn(event);
    if (event.kind === 'error') {
      if (disturbances.length > 0) this.#options.count('Errors during disturbances');
      else this.#fail('error in a calm period', event);
    } else if (disturbances.some(({ mayLoseWrites }) => mayLoseWrites))
      this.#options.count('Losses of plain writes through failovers or eviction');
    else this.#fail('lost write', event);
  }

  #disturbancesIn(span: Span): Disturbance[] {
    return this.#disturbances.filter((one) => overlap(one, span));
  }

  #historyOf(key: string): KeyHistory {
    const history = this.#keys.get(key) ?? { recent: [], loads: [], unused: [], counted: new WeakSet() };
    this.#keys.set(key, history);
    return history;
  }

  #forgetBefore(ms: number): void {
    const isKept = ({ endMs }: Span): boolean => endMs >= ms;
    this.#disturbances = this.#disturbances.filter(isKept);
    for (const [key, history] of this.#keys) {
      history.unused = history.unused.filter(isKept);
      if (history.unused.length === 0 && !history.recent.some(isKept)) this.#keys.delete(key);
    }
    for (const [row, changes] of this.#changes) {
      // The highest of the old versions stays, because a read must never fall below it.
      const floor = Math.max(...changes.map((change) => (isKept(change) ? 0 : change.version)));
      this.#changes.set(
        row,
        changes.filter((change) => isKept(change) || change.version === floor),
      );
    }
  }

  #fail(kind: string, event: Event, missed: readonly Change[] = []): void {
    this.#options.fail(kind, () => {
      const { recent, loads } = this.#historyOf(event.key);
      const byStart = (a: Span, b: Span): number => a.startMs - b.startMs;
      const time = (ms: number): string => ((ms - this.#options.zeroMs) / 1_000).toFixed(4);
      const changes = [...this.#changes.values()]
        .flat()
        .filter(({ keys, startMs }) => keys.includes(event.key) && startMs <= event.endMs)
        .sort(byStart);
      const lines = [...new Set([...missed, ...changes.slice(-SHOWN_EVENTS), ...loads, ...recent])]
        .sort(byStart)
        .map(
          (one) =>
            `${one === event ? '>' : ' '} ${time(one.startMs)} to ${time(one.endMs)} s  ${describe(one)}`,
        );
      return [`This is the history of ${event.key}:`, ...lines].join('\n');
    });
  }
}

/** @param ageMs The time since the previous load began. */
function causeWithoutChange(ageMs: number, ttlMs: number, kinds: readonly Disturbance['kind'][]): Cause {
  if (ageMs >= EARLIEST_REFRESH * ttlMs) return 'expiry';
  if (kinds.includes('eviction')) return ageMs >= EARLIEST_EVICTION_MS ? 'eviction' : 'fault';
  if (kinds.includes('fault')) return 'fault';
  return kinds.includes('delay') ? 'delay' : 'none';
}

function overlap(a: Span, b: Span): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}

function describe(one: Event | Change): string {
  if ('method' in one) return `${one.row} gets version ${one.version}, with ${one.method}`;
  if (one.kind === 'read') return `${one.source} reads ${JSON.stringify(one.versions)} (${one.outcome})`;
  return one.kind === 'load' ? `${one.source} starts a loader` : `${one.source}: ${one.text}`;
}

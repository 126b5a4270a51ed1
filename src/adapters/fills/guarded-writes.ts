/**
 * Keeps `get`, a query and `set` from storing a value that was deleted in between, for Keyv and cache-manager. Their `set` may as
 * well be a plain write, so it is refused only after a delete. A ticket alone would also refuse it after another write.
 *
 *   set ──no open miss──────────────────────────────────────────> write
 *    '──> the ticket of the miss ──accepted─────────────────────> stored
 *           '──> a new delete mark (delete-marks.ts) ───────────> refused
 *                 '──> no value, and the latest ticket is void ─> refused: deleted by a tag, or not through an adapter
 *                       '──> replace the value under a new ticket, unless a mark has appeared meanwhile
 *
 * outstanding-misses.ts decides which miss a `set` may belong to. See docs/internals/decisions/0083-guarded-writes.md.
 */
import { performance } from 'node:perf_hooks';
import { durationMs } from '../../base/index.js';
import { AdapterApi, type AdapterTicket } from '../../client/adapter-api.js';
import type { Cache, Ticket } from '../../client/index.js';
import { inChunks } from '../in-chunks.js';
import { type Entry, lifetime, milliseconds, setEntries } from '../lifetimes.js';
import { DeleteMarks, type Marks } from './delete-marks.js';
import { digestOf } from './envelope.js';
import { MAX_LOAD_MS, OutstandingMisses } from './outstanding-misses.js';

/**
 * The limit for keys that have a ticket. Many misses are never followed by a `set`. A server that ran out of room for their load
 * leases would void some, which looks like a delete. Further misses rely on the marks alone.
 */
const MAX_TICKETS = 500;

/** How often a `set` asks for the ticket to replace a value while other processes hold it. It then writes without one. */
const MAX_ATTEMPTS = 16;

interface Miss {
  readonly ticket: Pick<Ticket, 'set'> | undefined;
  readonly marks: Marks;
}

/** It stands for a miss that the table had no room for. Any mark then counts as new. */
const DROPPED: Miss = { ticket: undefined, marks: [] };

/** The latest ticket of a key. Until `untilMs`, only a delete can void it and leave the key without a value. */
interface Latest {
  readonly ticket: Pick<Ticket, 'set'>;
  untilMs: number;
}

export class GuardedWrites {
  readonly #part: Cache;
  readonly #api: AdapterApi;
  readonly #marks: DeleteMarks;
  readonly #isMiss: (value: unknown) => boolean;
  readonly #misses = new OutstandingMisses<Miss>(({ kind }) => {
    if (kind === 'overflow') this.#droppedUntilMs = performance.now() + MAX_LOAD_MS;
  });
  /** The oldest entry comes first. */
  readonly #latest = new Map<string, Latest>();
  /** The calls of `set` that take several steps. A later write or delete removes the entry of its key, and so is not overtaken. */
  readonly #unfinished = new Map<string, object>();
  #ticketRequests = 0;
  #droppedUntilMs = 0;

  /**
   * @param part The part of `cache` that has the values.
   * @param isMiss Returns true for the results of `get` after which the caller loads the value.
   */
  constructor(cache: Cache, part: Cache, isMiss: (value: unknown) => boolean) {
    this.#part = part;
    this.#api = new AdapterApi(part);
    this.#marks = new DeleteMarks(new AdapterApi(cache), part.prefix.slice(cache.prefix.length));
    this.#isMiss = isMiss;
  }

  get(key: string): Promise<unknown> {
    const { failures } = this.#api;
    return this.#part
      .get(key)
      .then((value) => (this.#isMiss(value) ? this.noteMiss(key, failures).then(() => value) : value));
  }

  async getMany(keys: readonly string[]): Promise<unknown[]> {
    const { failures } = this.#api;
    const values = await this.#part.getMany(keys);
    const missed = keys.filter((_, at) => this.#isMiss(values[at]));
    await inChunks(missed, (key) => this.noteMiss(key, failures));
    return values;
  }

  /** Resolves to false if the value is refused. */
  set(key: string, value: unknown, ttl: number | undefined): Promise<boolean> {
    const miss = this.#claim(key, value);
    if (miss === undefined) return this.#part.set(key, value, lifetime(ttl)).then(() => true);
    return this.#fill({ key, value, ttl }, miss);
  }

  /** If a key occurs twice, its last entry counts. */
  async setMany(entries: readonly Entry[]): Promise<boolean[]> {
    const plain: Entry[] = [];
    const fills: (() => Promise<unknown>)[] = [];
    const refused = new Set<string>();
    for (const entry of new Map(entries.map((each) => [each.key, each])).values()) {
      const miss = this.#claim(entry.key, entry.value);
      if (miss === undefined) plain.push(entry);
      else {
        const turn = this.#takeTurn(entry.key);
        fills.push(async () => (await this.#fill(entry, miss, turn)) || refused.add(entry.key));
      }
    }
    const errors: unknown[] = [];
    await Promise.all([
      setEntries(this.#part, plain),
      inChunks(fills, (fill) => fill().catch((error) => errors.push(error))),
    ]);
    if (errors.length > 0) throw errors[0];
    return entries.map(({ key }) => !refused.has(key));
  }

  /** Handles a `set` of `undefined`. It answers a miss if there is one, and otherwise counts as a delete. */
  setNothing(keys: readonly string[]): Promise<unknown> {
    const deliberate = keys.filter((key) => this.#claim(key, undefined) === undefined);
    return this.deleting(deliberate, () => this.#part.deleteMany(keys));
  }

  /** Runs a delete of these keys, or without keys of the whole part, so that the loads in all processes notice it. */
  async deleting<T>(keys: readonly string[] | undefined, remove: () => Promise<T>): Promise<T> {
    if (keys === undefined) this.#unfinished.clear();
    // `remove` rejects anything but a list.
    else if (!Array.isArray(keys)) return remove();
    else for (const key of keys) this.#unfinished.delete(String(key));
    const [, result] = await Promise.all([this.#marks.add(keys), remove()]);
    return result;
  }

  /**
   * Records a miss before it is reported. This and the next two methods are public so that a mutant can override them.
   *
   * @param failures See `AdapterApi.failures`. If the read may have failed, its caller must not wait for a second deadline.
   */
  async noteMiss(given: string, failures: number): Promise<void> {
    const key = String(given);
    const mayAsk = this.#api.failures === failures && !this.#part.isClosed;
    const [ticket, marks] = mayAsk
      ? await Promise.all([this.#takeTicket(key), this.#marks.read(key).catch(() => [])])
      : [undefined, []];
    const nowMs = performance.now();
    this.#latest.delete(key);
    if (ticket !== undefined) this.#latest.set(key, { ticket, untilMs: nowMs + MAX_LOAD_MS });
    this.#misses.add(key, { ticket, marks }, nowMs);
  }

  isMarked(key: string, { marks }: Miss): Promise<boolean> {
    return this.#marks.haveChanged(key, marks);
  }

  /** Returns the ticket that decides about a `set` if the key has no value. */
  latestTicket(key: string): Latest['ticket'] | undefined {
    const latest = this.#latest.get(key);
    return latest !== undefined && performance.now() < latest.untilMs ? latest.ticket : undefined;
  }

  async #takeTicket(key: string): Promise<Miss['ticket']> {
    for (const [oldest, { untilMs }] of this.#latest) {
      if (untilMs > performance.now()) break;
      this.#latest.delete(oldest);
    }
    if (!this.#latest.has(key) && this.#latest.size + this.#ticketRequests >= MAX_TICKETS) return undefined;
    this.#ticketRequests++;
    return this.#api.takeTicket(key).finally(() => this.#ticketRequests--);
  }

  /** Returns the miss to which a `set` may belong. After MAX_LOAD_MS, a `set` is more likely to be a plain write. */
  #claim(given: string, value: unknown): Miss | undefined {
    const key = String(given);
    const nowMs = performance.now();
    this.#unfinished.delete(key);
    const action = this.#misses.claim(key, nowMs, () => digestOf(value));
    if (typeof action !== 'string') return action;
    return action === 'delete' && nowMs < this.#droppedUntilMs ? DROPPED : undefined;
  }

  #takeTurn(key: string): object {
    const turn = {};
    this.#unfinished.set(String(key), turn);
    return turn;
  }

  async #fill(entry: Entry, miss: Miss, turn = this.#takeTurn(entry.key)): Promise<boolean> {
    const key = String(entry.key);
    const isLatest = (): boolean => this.#unfinished.get(key) === turn;
    const release = this.#api.holdOpen(() => {});
    try {
      if (!isLatest()) return true;
      const isStored =
        (await miss.ticket?.set(entry.value, lifetime(entry.ttl))) ||
        (await this.#writeUnlessDeleted({ ...entry, key }, miss, isLatest));
      if (isStored) this.#noteStored(key, entry.ttl);
      return isStored;
    } finally {
      release();
      if (isLatest()) this.#unfinished.delete(key);
      if (!this.#misses.has(key)) this.#latest.delete(key);
    }
  }

  /** A refused value may have been a plain write, so the key must not keep an earlier one. */
  async #writeUnlessDeleted(
    { key, value, ttl }: Entry,
    miss: Miss,
    isLatest: () => boolean,
  ): Promise<boolean> {
    const part = this.#part;
    const inDoubt = (): boolean => true;
    const [isMarked, hasValue] = await Promise.all([
      this.isMarked(key, miss).catch(inDoubt),
      part.peek(key).then((entry) => entry?.state === 'fresh', inDoubt),
    ]);
    if (!isLatest()) return !isMarked;
    if (!isMarked) {
      const ticket = hasValue ? undefined : this.latestTicket(key);
      if (ticket !== undefined) return ticket.set(value, lifetime(ttl));
      const isWritten = await this.#replace({ key, value, ttl }, miss, isLatest);
      if (isWritten && !(await this.isMarked(key, miss).catch(inDoubt))) return true;
    } else if (!hasValue) return false;
    if (isLatest()) await part.delete(key);
    return false;
  }

  /**
   * Writes a value, or returns false if a mark has appeared. Without the ticket, readers would get the value until the caller has seen the mark:
   *
   *   set      no mark ─────────────── write ────────────── a mark, so delete
   *   delete            mark, delete          stale reads
   */
  async #replace({ key, value, ttl }: Entry, miss: Miss, isLatest: () => boolean): Promise<boolean> {
    let ticket: AdapterTicket | undefined;
    for (let attempt = 0; attempt < MAX_ATTEMPTS && ticket === undefined; attempt++)
      ticket = await this.#api.takeTicketToReplace(key);
    const isMarked = (): Promise<boolean> => this.isMarked(key, miss).catch(() => true);
    try {
      if (await isMarked()) return false;
      if (!isLatest() || (await ticket?.set(value, lifetime(ttl)).catch(() => false))) return true;
    } finally {
      ticket?.release();
    }
    // A ticket is also refused after another write, or if the value cannot be stored.
    if (await isMarked()) return false;
    if (isLatest()) await this.#part.set(key, value, lifetime(ttl));
    return true;
  }

  #noteStored(key: string, ttl: number | undefined): void {
    const ms = durationMs(milliseconds(ttl) ?? 0) || Number.POSITIVE_INFINITY;
    const expiresMs = performance.now() + ms;
    const latest = this.#latest.get(key);
    // The server began to count the lifetime before its reply arrived.
    if (latest !== undefined) latest.untilMs = Math.min(latest.untilMs, performance.now() + ms / 2);
    this.#misses.stored(key, expiresMs);
  }
}

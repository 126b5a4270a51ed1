/**
 * What the callers of a process do, drawn from a seed: reads with loaders, and all kinds of invalidation, on few keys.
 *
 *   keys, by number   0 lives long
 *                     1 lives 60 ms, and waits 15 ms for others' loads
 *                     2 may be served stale while it is loaded
 *                     3 may be served stale if loading fails, as it often does
 *
 * For the last two, a soft expiry promises nothing.
 *
 * Half of the keys have a tag, which they share with others.
 */
import type { Cache, LoadContext, LoadOptions, Outcome } from '#layers/client';
import { nowNs } from '../harness/rows.js';
import type { Seeded } from '../harness/seeded.js';
import type { Answers } from './answers.js';
import { INVALIDATED, NEAR, READ, READ_FAILED, READ_NOTHING, type Recorder } from './records.js';
import type { RowClient } from './rows.js';

export interface StoredRow {
  readonly version: number;
}

/** One of this many versions stands for nothing. */
const NOTHING_EVERY = 8;

export const isNothing = (version: number): boolean => version % NOTHING_EVERY === 0;

const KINDS: readonly LoadOptions[] = [
  {},
  { ttl: '60ms', waitTimeout: 15 },
  { ttl: 100, staleWhileRevalidate: '10s' },
  { ttl: 100, staleIfError: '10s', softTimeout: 4, errorTtl: 5 },
];
const SERVED_STALE_FROM = 2;
const TAGS = 4;
const FAILING = 3;

/** Of 100. */
const SHARES = [
  ['load', 52],
  ['get', 8],
  ['delete', 12],
  ['expire', 7],
  ['deleteByTag', 2],
  ['expireByTag', 2],
  ['set', 8],
  ['writeThrough', 9],
] as const;
type Operation = (typeof SHARES)[number][0];
/** Of these, the reads. */
const READ_SHARE = 60;
/** By a caller that reads one key repeatedly. */
const REREADS = 50;
const REREAD_PAUSE_MS = 8;
/** Takes room in the server, so that it evicts others. */
const FILLER = 'x'.repeat(50_000);
const FILLERS = 100;
/** Missing keys that are read: the server has to remember their readers. */
const LONG_NAME = 'nothing'.repeat(200);
const READS_PER_FILLER = 20;
const OPERATIONS_PER_FILLER = 20;
/** Between two reads of a caller that only reads, to leave time to others. */
const READER_PAUSE_MS = 10;

export class Operations {
  readonly #caches: readonly Cache[];
  readonly #rows: RowClient;
  readonly #recorder: Recorder;
  readonly #answers: Answers;
  readonly #random: Seeded;
  readonly #firstKey: number;
  readonly #keys: number;
  #operations = 0;
  /** 0: not known yet. */
  #eventNs = 0;
  /** With an error that no promise forbids. */
  failures = 0;
  /** True if the near cache may serve a value for a while after its invalidation. */
  hasLaggingNearCache = false;
  readonly #underWay = new Set<{ readonly operation: Operation; readonly key: number }>();

  constructor(
    caches: readonly Cache[],
    rows: RowClient,
    recorder: Recorder,
    answers: Answers,
    random: Seeded,
    firstKey: number,
    keys: number,
  ) {
    this.#caches = caches;
    this.#rows = rows;
    this.#recorder = recorder;
    this.#answers = answers;
    this.#random = random;
    this.#firstKey = firstKey;
    this.#keys = keys;
  }

  /** Runs a random operation. Never rejects, like the next three. */
  one(): Promise<void> {
    return this.#one(this.#draw(100));
  }

  /** Reads one key repeatedly, so that it is near while others change it. */
  async reread(): Promise<void> {
    const key = this.#drawKey();
    for (let i = 0; i < REREADS; i++) {
      await new Promise((resolve) => setTimeout(resolve, this.#random.below(REREAD_PAUSE_MS)));
      await this.#one(this.#draw(READ_SHARE), key);
    }
  }

  /** After a pause. */
  async read(): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, READER_PAUSE_MS));
    return this.#one(this.#draw(READ_SHARE));
  }

  /** Sometimes makes the server evict values and forget readers. */
  async crowdedOne(): Promise<void> {
    this.#operations++;
    if (this.#operations % OPERATIONS_PER_FILLER === 0) await this.#crowd();
    return this.one();
  }

  async #crowd(): Promise<void> {
    const cache = this.#random.pick(this.#caches);
    const names = Array.from(
      { length: READS_PER_FILLER },
      () => `${LONG_NAME}${this.#random.below(1_000_000)}`,
    );
    try {
      await Promise.all([cache.set(`filler:${this.#random.below(FILLERS)}`, FILLER), cache.getMany(names)]);
    } catch {
      this.failures++;
    }
  }

  /** Near reads count from there: a cache looks at the clock once in an event. */
  #eventStart(): number {
    if (this.#eventNs === 0) {
      this.#eventNs = nowNs();
      process.nextTick(() => {
        this.#eventNs = 0;
      });
    }
    return this.#eventNs;
  }

  #drawKey(): number {
    return this.#firstKey + this.#random.below(this.#keys);
  }

  async #one(operation: Operation, key = this.#drawKey()): Promise<void> {
    const cache = this.#random.pick(this.#caches);
    const one = { operation, key };
    this.#underWay.add(one);
    try {
      if (operation === 'load') await this.#load(cache, key);
      else if (operation === 'get')
        await this.#read(cache, key, false, (name, onOutcome) => cache.get<StoredRow>(name, { onOutcome }));
      else await this.#invalidate(cache, key, operation);
    } catch {
      this.failures++;
    } finally {
      this.#underWay.delete(one);
    }
  }

  /** Operations that have not ended. */
  get underWay(): string[] {
    return [...this.#underWay].map(({ operation, key }) => `${operation} ${key}`);
  }

  /** Draws one of the first operations in SHARES, up to this sum of their shares. */
  #draw(share: number): Operation {
    let at = this.#random.below(share);
    for (const [operation, share] of SHARES) {
      at -= share;
      if (at < 0) return operation;
    }
    return 'load';
  }

  async #load(cache: Cache, key: number): Promise<void> {
    const startNs = nowNs();
    const loader = (context: LoadContext<StoredRow>): Promise<StoredRow | undefined> =>
      this.#loader(key, context);
    try {
      await this.#read(cache, key, true, (name, onOutcome) =>
        cache.getOrLoad(name, loader, { ...optionsOf(key), onOutcome }),
      );
    } catch {
      this.#recorder.add(READ_FAILED, key, 0, startNs);
    }
  }

  async #loader(key: number, context: LoadContext<StoredRow>): Promise<StoredRow | undefined> {
    await this.#pause();
    const version = await this.#rows.read(key);
    await this.#pause();
    if (key % KINDS.length === FAILING && this.#random.chance(0.2)) throw new Error('the database is down');
    if (!isNothing(version)) return { version };
    return this.#random.chance(0.5) ? context.notFound({ ttl: 500 }) : undefined;
  }

  /** Records what `begin` finds, and how old it may be. Without a loader, finding nothing says nothing. */
  async #read(
    cache: Cache,
    key: number,
    hasLoader: boolean,
    begin: (name: string, onOutcome: (outcome: Outcome) => void) => Promise<StoredRow | undefined>,
  ): Promise<void> {
    const name = nameOf(key);
    const eventNs = this.#eventStart();
    const startNs = nowNs();
    const heard = this.#answers.begins(name);
    const { near } = cache.stats();
    let isNear = false;
    const reading = begin(name, (outcome) => {
      // A caller that has joined a read takes its hit if the near cache would serve that at once (see `offerHit`).
      const sharesHit = outcome === 'hit' || outcome === 'wait';
      isNear = outcome === 'near' || (sharesHit && heard.mayHaveJoined && this.hasLaggingNearCache);
    });
    // A confirmed hit is reported later, and counts from its call like a read from the server.
    const beganNs = isNear ? eventNs : startNs;
    try {
      const row = await reading;
      if (row === undefined && !hasLoader) return;
      const kind = row === undefined ? READ_NOTHING : READ;
      const staleMs = isNear ? (near?.stalenessMs ?? 0) : heard.staleMs;
      this.#recorder.add(kind, key, row?.version ?? 0, beganNs, isNear ? NEAR : 0, staleMs);
    } finally {
      this.#answers.ends(name, heard);
    }
  }

  async #invalidate(cache: Cache, key: number, operation: Exclude<Operation, 'load' | 'get'>): Promise<void> {
    const name = nameOf(key);
    const startNs = nowNs();
    const options = optionsOf(key);
    let version = 0;
    if (operation === 'writeThrough') {
      const write = async (): Promise<StoredRow | undefined> => {
        await this.#pause();
        version = await this.#rows.write(key);
        await this.#pause();
        if (this.#random.chance(0.05)) throw new Error('the commit may have failed');
        return isNothing(version) ? undefined : { version };
      };
      try {
        await cache.writeThrough(name, write, options);
      } catch (error) {
        if ((error as Error).message !== 'the commit may have failed') throw error;
      }
    } else if (operation === 'set') {
      version = await this.#set(cache, key, options);
    } else {
      version = await this.#rows.write(key);
      await this.#pause();
      const { tags: [tag] = [] } = options;
      if (operation === 'deleteByTag' && tag !== undefined) await cache.deleteByTag(tag);
      else if (operation === 'expireByTag' && tag !== undefined) await cache.expireByTag(tag);
      else await (operation.startsWith('delete') ? cache.delete(name) : cache.expire(name));
      if (operation.startsWith('expire') && key % KINDS.length >= SERVED_STALE_FROM) version = 0;
    }
    this.#recorder.add(INVALIDATED, key, version, startNs);
  }

  /** In a transaction: two callers that store what they wrote would otherwise do it in any order. */
  async #set(cache: Cache, key: number, options: LoadOptions): Promise<number> {
    const version = await this.#rows.lock(key);
    try {
      if (isNothing(version)) await cache.delete(nameOf(key));
      else await cache.set(nameOf(key), { version }, options);
    } finally {
      this.#rows.unlock(key);
    }
    return version;
  }

  /** None, a turn of the event loop, a few ms, or many. */
  async #pause(): Promise<void> {
    const draw = this.#random.below(1_000);
    if (draw < 400) return;
    if (draw < 850) await new Promise((resolve) => setImmediate(resolve));
    else if (draw < 997) await new Promise((resolve) => setTimeout(resolve, 1 + this.#random.below(3)));
    else await new Promise((resolve) => setTimeout(resolve, this.#random.below(50)));
  }
}

function optionsOf(key: number): LoadOptions {
  const kind = KINDS[key % KINDS.length];
  const place = Math.floor(key / KINDS.length);
  return place % 2 === 0 ? kind : { ...kind, tags: [`tag:${place % (2 * TAGS)}`] };
}

/** The keys at the server on which a read of this one depends: its own, and that of its tag on Redis and Valkey. */
export function namesOf(key: number): readonly string[] {
  const { tags = [] } = optionsOf(key);
  return [nameOf(key), ...tags.map((tag) => `\0tag:${tag}`)];
}

export function nameOf(key: number): string {
  return `row:${key}`;
}

/**
 * Tags on Redis and Valkey. Each value contains the states that its tags had when its load began, and each read compares
 * them with the keys of the tags (tag-format.ts). So a tag is deleted or expired by one write. Nothing needs a value and
 * its tags in one slot.
 *
 *   read    GET value, GET each tag           A change that was acknowledged before the read began is seen.
 *   fill    open each tag, then the script    Refused if a tag has changed since the load began. After a later change,
 *                                             the stored states are outdated.
 *
 * seen-tags.ts decides whether a tag has changed since a load began.
 *
 * A server that stands alone reports changes of tags over the connection on which their values are read, before the
 * answers to later reads. So a tag is read only after a change:
 *
 *   GET value ──> value                           GET tag ──> its state, which is known from now on
 *   GET value ──> value                           a hit
 *   GET value ──> "the tag has changed", value    GET tag ──> another state: the value is gone
 *
 * Near caches: the server reports writes to keys that this process has read. Most writes to the key of a tag only extend
 * its lifetime, so the tag is read again before near values are dropped.
 */

import type { Block } from '../../../../base/index.js';
import { isOverloaded } from '../../../batch/backpressure.js';
import { ClientError } from '../../../errors.js';
import type { PendingTags } from '../../../invalidate/pending-tags.pure.js';
import type { InvalidationKind } from '../../../invalidate/retry-queue.pure.js';
import { leaseClock, type TimeSource } from '../../../time.js';
import { type EngineListener, tagIsPending } from '../../engine.js';
import { leftMs } from '../../left-ms.js';
import { LeaseTokens } from '../lease-tokens.js';
import { CurrentHeaders } from './current-headers.js';
import { LEAST_LIFE_MS, SeenTags } from './seen-tags.js';
import { readTagHeader, type StoredTag, staleForMs, type TagState, writeTagHeader } from './tag-format.js';
import type { OpenedTag, SawTag, TagCommands } from './tag-keys.js';

/** Calls the server that has the key of the tag. `isChange`: also if it did not answer recently. */
export type AtTag = <R>(
  tag: string,
  deadlineMs: number,
  call: (keys: TagCommands, deadlineMs: number) => Promise<R>,
  isChange?: boolean,
) => Promise<R>;

export interface TagTrackerParts {
  readonly time: TimeSource;
  readonly at: AtTag;
  /** What the client puts before all keys. Tag headers contain it, for clients with another prefix or none. */
  readonly keyPrefix?: string | undefined;
  /** Values with one of these tags cannot be read. */
  readonly pending?: PendingTags | undefined;
  /** Values with the tag are gone or stale; undefined: those of any tag may be. */
  readonly changed: (tag: string | undefined) => void;
}

/** The tags of a value, compared with their keys. */
export interface CheckedTags {
  /** The tag header of the value. */
  readonly header: string;
  /** For how long the value has been stale because of them. CURRENT: it is not, Infinity: it is gone. */
  readonly staleMs: number;
  /** The tag header with the present states. */
  readonly newHeader: string;
}

export interface OpenTags {
  /** The tag header for the value. */
  readonly header: string;
  /** None has changed since then, on the clock of this process. */
  readonly unchangedSinceMs: number;
}

export const CURRENT = -1;
const GONE = Number.POSITIVE_INFINITY;
const REREAD_MS = 1_000;

export class TagTracker {
  readonly #parts: TagTrackerParts;
  readonly #keyPrefix: string;
  readonly #generations: LeaseTokens;
  readonly #seen: SeenTags;
  readonly #current: CurrentHeaders;
  /** Reads that are not sent yet, and shared until then: by tag, and by tag header. */
  readonly #reads = new Map<string, Promise<TagState | undefined>>();
  readonly #checks = new Map<string, Promise<CheckedTags>>();
  #sent: Promise<void> = Promise.resolve();
  #rereads = 0;
  /** Nodes whose reports may have been lost. */
  readonly #unsound = new Set<number>();

  constructor(parts: TagTrackerParts) {
    this.#parts = parts;
    this.#keyPrefix = parts.keyPrefix ?? '';
    this.#generations = new LeaseTokens(parts.time);
    this.#seen = new SeenTags(leaseClock(parts.time), parts.changed);
    this.#current = new CurrentHeaders(this.#seen, (tag) => this.#touch(tag));
  }

  /**
   * For a value that has just been read, in the order of the stream: where its first line ends, if that names tags that
   * are known to be unchanged. Otherwise `at`.
   */
  endOfCurrent(block: Block, at: number, end: number, nowMs = this.#parts.time.now()): number {
    return this.#parts.pending?.isEmpty === false ? at : this.#current.endOf(block, at, end, nowMs);
  }

  /** The server has reported a change of this key; undefined: it reports none any more. */
  reported(key: string | undefined): void {
    this.#seen.reported(key);
  }

  /** `header`: the tag header of a value. */
  check(header: string, endMs: number): Promise<CheckedTags> {
    const asked = this.#checks.get(header);
    if (asked !== undefined) return asked;
    const check = this.#checkAll(header, endMs);
    // The value may have other tags by now, and then nobody waits for this.
    check.catch(() => {});
    // Otherwise no tag is within reach of this client.
    if (this.#reads.size > 0) this.#checks.set(header, check);
    return check;
  }

  async #checkAll(header: string, endMs: number): Promise<CheckedTags> {
    const tags = readTagHeader(header);
    if (tags.some(({ tag }) => this.#parts.pending?.has(tag.slice(this.#keyPrefix.length))))
      throw tagIsPending();
    const states = await Promise.all(tags.map(({ tag }) => this.#readStored(tag, endMs)));
    if (tags.every((tag, i) => isCurrent(tag, states[i])))
      return { header, staleMs: CURRENT, newHeader: header };
    const checked = await Promise.all(tags.map((tag, i) => this.#compare(tag, states[i], endMs)));
    const staleMs = Math.max(...checked.map((one) => one.staleMs));
    const newHeader = staleMs > CURRENT && staleMs < GONE ? writeTagHeader(checked) : header;
    return { header, staleMs, newHeader };
  }

  /** For a value that is stored now, and lives for `lifeMs`; 0: for ever. */
  async open(tags: readonly string[], lifeMs: number, endMs: number): Promise<OpenTags> {
    const neededMs = lifeMs === 0 ? 0 : Math.max(lifeMs, LEAST_LIFE_MS);
    const opened = await Promise.all(tags.map((tag) => this.#open(tag, neededMs, endMs)));
    const unchangedSinceMs = Math.max(...opened.map((one) => one.unchangedSinceMs));
    return { header: writeTagHeader(opened), unchangedSinceMs };
  }

  async change(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    const generation = this.#generations.next();
    const change = (keys: TagCommands, ms: number): Promise<TagState | undefined> =>
      keys.change(tag, generation, LEAST_LIFE_MS, kind, ms);
    this.#seen.see(tag, await this.#parts.at(tag, deadlineMs, change, true));
  }

  /** To be called when the server reports a write to a key. If it is the key of a tag, that is read again. */
  isTag(key: string): boolean {
    if (!this.#seen.has(key)) return false;
    this.#rereads++;
    this.#read(key, this.#parts.time.now() + REREAD_MS)
      .catch(() => this.#seen.see(key, undefined))
      .finally(() => this.#rereads--);
    return true;
  }

  /** Whether near values may be outdated by a tag that is being read again. */
  get isRereading(): boolean {
    return this.#rereads > 0;
  }

  /**
   * In a cluster, the tags of a near value may be on other nodes than the value. So it is kept only while all of them
   * report changes.
   */
  hostOf(host: EngineListener): EngineListener {
    return {
      ...host,
      onUntrusted: (node) => {
        host.onUntrusted(node);
        const isNews = !this.#unsound.has(node);
        this.#unsound.add(node);
        if (isNews && !this.#seen.isEmpty) this.#parts.changed(undefined);
      },
      onTrusted: (sinceMs, node) => {
        this.#unsound.delete(node);
        host.onTrusted(sinceMs, node);
      },
    };
  }

  /** These nodes have left the cluster. */
  left(nodes: Iterable<number>): void {
    for (const node of nodes) this.#unsound.delete(node);
  }

  /** Whether all changes of tags are reported, so that values with tags may be kept near. */
  get areReported(): boolean {
    return this.#unsound.size === 0;
  }

  /** Reads a tag whose state is known, so that the server does not evict it as unused. */
  #touch(tag: string): void {
    this.#read(tag, this.#parts.time.now() + REREAD_MS).catch(() => {
      // The next period tries again.
    });
  }

  /** `name`: as values contain it. Tags that this client cannot reach count as missing. */
  #readStored(name: string, endMs: number): Promise<TagState | undefined> | undefined {
    return name.startsWith(this.#keyPrefix)
      ? this.#read(name.slice(this.#keyPrefix.length), endMs)
      : undefined;
  }

  async #compare(
    stored: StoredTag,
    state: TagState | undefined,
    endMs: number,
  ): Promise<StoredTag & { readonly staleMs: number }> {
    if (isCurrent(stored, state)) return { ...stored, staleMs: CURRENT };
    if (state?.generation !== stored.generation) return { ...stored, staleMs: GONE };
    // Only the server's clock says how long ago it was expired.
    const tag = stored.tag.slice(this.#keyPrefix.length);
    const { state: present, nowMs } = await this.#openKey(tag, LEAST_LIFE_MS, endMs);
    if (present.generation !== stored.generation) return { ...stored, staleMs: GONE };
    return { ...stored, expiries: present.expiries, staleMs: staleForMs(stored, present, nowMs) ?? GONE };
  }

  async #open(
    tag: string,
    neededMs: number,
    endMs: number,
  ): Promise<StoredTag & Pick<OpenTags, 'unchangedSinceMs'>> {
    const { state, unchangedSinceMs } = await this.#openKey(tag, neededMs, endMs);
    const { generation, expiries } = state;
    return { tag: `${this.#keyPrefix}${tag}`, generation, expiries, unchangedSinceMs };
  }

  async #openKey(
    tag: string,
    neededMs: number,
    endMs: number,
  ): Promise<OpenedTag & Pick<OpenTags, 'unchangedSinceMs'>> {
    const { at, time } = this.#parts;
    const generation = this.#generations.next();
    const opened = await at(tag, leftMs(endMs, time), (keys, ms) => keys.open(tag, generation, neededMs, ms));
    return { ...opened, unchangedSinceMs: this.#seen.see(tag, opened.state, opened.nowMs) };
  }

  #read(tag: string, endMs: number): Promise<TagState | undefined> {
    const asked = this.#reads.get(tag);
    if (asked !== undefined) return asked;
    if (this.#reads.size === 0)
      this.#sent = Promise.resolve().then(() => {
        this.#reads.clear();
        this.#checks.clear();
      });
    const { at, time } = this.#parts;
    const saw: SawTag = (state, isReported) => this.#seen.see(tag, state, undefined, isReported);
    const sent = this.#sent.then(() => at(tag, leftMs(endMs, time), (keys, ms) => keys.read(tag, ms, saw)));
    const read = sent.catch((cause: Error) => {
      if (isOverloaded(cause)) throw cause;
      throw new ClientError('NODE_DOWN', `the tag '${tag}' cannot be read: ${cause.message}`, { cause });
    });
    this.#reads.set(tag, read);
    return read;
  }
}

function isCurrent({ generation, expiries }: StoredTag, state: TagState | undefined): boolean {
  return state?.generation === generation && state.expiries === expiries;
}

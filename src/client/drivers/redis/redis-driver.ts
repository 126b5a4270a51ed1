/**
 * The engine for a Redis or Valkey server. Load leases are scripts, with one round trip each: drivers/redis/lua/open-key.ts shows
 * what is stored. They answer as a Nuthatch node does to the LEASE commands; docs/on-redis.md lists the differences.
 *
 * Tokens are made here, so a lease can be given back even if its answer was late. Reads that wait for a key are woken
 * when one of our own writes is answered, since not every server reports changes; a write that was given up counts as
 * one.
 */
import type { Reply } from '../../../resp/index.js';
import type { Argument } from '../../connection/command-encoder.js';
import { utf8Text } from '../../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../../errors.js';
import type { InvalidationKind } from '../../invalidate/retry-queue.pure.js';
import { tagOffset } from '../../tag-names.js';
import { withTicket } from '../answer.js';
import { callDeadline, deleteByPrefix } from '../delete-by-prefix.js';
import type {
  Answer,
  CounterOptions,
  Engine,
  EngineListener,
  EngineOptions,
  Payload,
  ReadHandler,
  ReadMode,
} from '../engine.js';
import { EARLY_LEASE_MS, UNTRACKED } from '../engine.js';
import { LeaseReplies } from '../lease-reply.js';
import type { LeaseWaits } from '../lease-waits.js';
import { leftMs } from '../left-ms.js';
import { ValueLimit } from '../value-limit.js';
import { DirectReads } from './direct-reads.js';
import { entryArguments, hasTags, lifeMsOf, type TaggedPayload, wholeMs } from './entry-arguments.js';
import { LeaseTokens, madeAtMs } from './lease-tokens.js';
import { beginWriteScript } from './lua/begin-write.js';
import { failScript } from './lua/fail.js';
import { fillScript } from './lua/fill.js';
import { incrementScript, UNOPENED_TAGS } from './lua/increment.js';
import type { LuaScript } from './lua/lua-script.js';
import { markStaleScript } from './lua/mark-stale.js';
import { putScript } from './lua/put.js';
import { readScript } from './lua/read.js';
import { removeScript } from './lua/remove.js';
import { renewScript } from './lua/renew.js';
import { watchScript } from './lua/watch.js';
import { RecentFills } from './recent-fills.js';
import type { RedisDriverParts } from './redis-driver-parts.js';
import { ScriptCalls } from './script-calls.js';
import { TagKeys } from './tags/tag-keys.js';
import { type OpenTags, TagTracker } from './tags/tag-tracker.js';
import {
  type AskedTags,
  type AskScript,
  TaggedReads,
  tagArguments,
  tagHeaderIn,
} from './tags/tagged-reads.js';
import { isLate, UnusedLeases } from './unused-leases.js';

/** Each takes some 45 bytes. */
const MAX_WRITERS = 64;
const MAX_ERROR_CHARS = 1_024;
/** For commands that no caller waits for. */
const ASIDE_MS = 1_000;

export class RedisDriver implements Engine {
  readonly waits: LeaseWaits;
  readonly #parts: RedisDriverParts;
  readonly #options: EngineOptions;
  readonly #host: EngineListener;
  readonly #node: number;
  readonly #scripts: ScriptCalls;
  readonly #replies: LeaseReplies;
  readonly tagKeys: TagKeys;
  readonly tags: TagTracker;
  readonly #tagged: TaggedReads;
  readonly #tokens: LeaseTokens;
  readonly #unused: UnusedLeases;
  readonly #leaseMs: number;
  readonly #fills: RecentFills;
  readonly #direct: DirectReads | undefined;
  readonly #valueLimit: ValueLimit;

  constructor(parts: RedisDriverParts, options: EngineOptions, host: EngineListener) {
    this.#parts = parts;
    this.#options = options;
    this.#host = host;
    this.#node = options.node ?? 0;
    this.#leaseMs = wholeMs(options.leaseMs);
    this.#fills = new RecentFills(this.#leaseMs);
    this.#scripts = new ScriptCalls(parts.caller, parts.time, parts.prepare);
    this.#valueLimit = new ValueLimit(parts.caller, parts.time);
    this.#unused = new UnusedLeases(this.#scripts);
    this.#replies = new LeaseReplies(options.serializer, host, this.#node);
    this.#tokens = new LeaseTokens(parts.time);
    this.tagKeys = new TagKeys(parts, this.#scripts);
    this.tags =
      parts.tags ??
      new TagTracker({
        time: parts.time,
        keyPrefix: parts.keyPrefix,
        pending: options.pendingTags,
        at: (tag, ms, call, isChange = false) => {
          const calls = (): ReturnType<typeof call> => call(this.tagKeys, ms);
          return parts.guardTag === undefined ? calls() : parts.guardTag(tag, ms, calls, isChange);
        },
        changed: (tag) => this.#tellInvalidated(tag),
      });
    const ask: AskScript = (...read) => this.#askScript(...read);
    this.#tagged = new TaggedReads(this.tags, parts.time, ask, () =>
      this.tags.areReported ? host.drawTicket(this.#node) : UNTRACKED,
    );
    if (parts.readsDirectly === true) {
      const { unsent } = this.#scripts;
      this.#direct = new DirectReads(parts, options.serializer, host, this.#node, ask, this.#tagged, unsent);
    }
    this.waits = parts.waits((key) => host.onLoadFinished(key), {
      look: (key) => this.#watch(key, false),
      track: (key) => this.#watch(key, true),
    });
  }

  get description(): string {
    return this.#parts.description;
  }

  nodeOf(): number {
    return this.#node;
  }

  homeOf(): number {
    return this.nodeOf();
  }

  ready(): Promise<void> {
    return this.#parts.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    if (this.#direct !== undefined && mode !== 'early')
      return this.#direct.read(key, mode, deadlineMs, reading);
    const endMs = this.#parts.time.now() + deadlineMs;
    const tags = this.#tagged.areUsed ? this.#tagged.expect(key, endMs) : undefined;
    return tags === undefined
      ? this.#askScript(key, mode, deadlineMs, reading)
      : this.#tagged.read(tags.header, key, mode, endMs, reading, tags);
  }

  /** `tags`: of the value, as compared with their keys. */
  async #askScript<R>(
    key: string,
    mode: ReadMode,
    deadlineMs: number,
    reading: ReadHandler<R>,
    tags?: AskedTags,
  ): Promise<R> {
    const endMs = this.#parts.time.now() + deadlineMs;
    const answered = (answer: Answer): R | Promise<R> => {
      const { status, leaseMs, token } = answer;
      if (token === undefined) this.#parts.own?.answered();
      else this.#parts.own?.wrote(key);
      if (leaseMs > 0 && (status === 'wait' || status === 'stale')) this.waits.begin(key, leaseMs);
      return reading.onAnswer(tags === undefined ? answer : withTicket(answer, tags.ticket));
    };
    const failed = (error: unknown): R | Promise<R> => reading.onError(error);
    const { decode, take } = this.#replies.next(key, deadlineMs, { onAnswer: answered, onError: failed });
    const wanted = mode === 'look' ? '' : this.#tokens.next();
    const args = [mode, wanted, mode === 'early' ? Math.min(this.#leaseMs, EARLY_LEASE_MS) : this.#leaseMs];
    if (tags !== undefined) args.push(...tagArguments(tags));
    try {
      return await this.#scripts.run(readScript, key, args, { deadlineMs, decode, take });
    } catch (error) {
      const header = tagHeaderIn(error);
      if (header !== undefined) return this.#tagged.read(header, key, mode, endMs, reading);
      if (wanted !== '') this.#unused.abandon(key, wanted, error);
      return reading.onError(error);
    }
  }

  fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    return this.#valueLimit.send(key, payload.data, deadlineMs, () =>
      this.#fill(key, token, payload, deadlineMs),
    );
  }

  async #fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const tags = hasTags(payload) ? await this.#openTags(key, payload, endMs) : undefined;
    if (tags !== undefined && tags.unchangedSinceMs > madeAtMs(token)) {
      this.#unused.giveBack(key, token);
      return false;
    }
    const args = [token, ...entryArguments(payload, tags)];
    const isStored = (await this.#write(fillScript, key, args, leftMs(endMs, time), true, true)) === 1;
    if (isStored) this.#fills.add(key, token, time.now());
    // The cache would keep it near.
    if (tags !== undefined && !this.tags.areReported) this.#tellInvalidated(key);
    return isStored;
  }

  fail(key: string, token: string, error: string, errorMs: number, deadlineMs: number): Promise<boolean> {
    const args = [token, error.slice(0, MAX_ERROR_CHARS), wholeMs(errorMs)];
    const failed = (problem: unknown): never => {
      this.#unused.abandon(key, token, problem, true);
      throw problem;
    };
    return this.#write(failScript, key, args, deadlineMs).then((count) => count === 1, failed);
  }

  async renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    const args = [token, this.#leaseMs];
    const take = (reply: Reply): number => this.#counted(key, reply, true);
    return (await this.#scripts.run(renewScript, key, args, { deadlineMs, take })) === 1;
  }

  put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    return this.#valueLimit.send(key, payload.data, deadlineMs, () => this.#put(key, payload, deadlineMs));
  }

  async #put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const tags = hasTags(payload) ? await this.#openTags(key, payload, endMs) : undefined;
    const args = entryArguments(payload, tags);
    await this.#write(putScript, key, args, leftMs(endMs, time), false, tags !== undefined);
  }

  async remove(key: string, deadlineMs: number): Promise<boolean> {
    return (await this.#write(removeScript, key, [], deadlineMs)) === 1;
  }

  async markStale(key: string, deadlineMs: number): Promise<boolean> {
    return (await this.#write(markStaleScript, key, [], deadlineMs)) === 1;
  }

  /** @deprecated Call `markStale`. */
  soften(key: string, deadlineMs: number): Promise<boolean> {
    return this.markStale(key, deadlineMs);
  }

  async increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options: CounterOptions = {},
  ): Promise<number> {
    const { tags = [], isEncoded = false, decoded } = options;
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const lifeMs = wholeMs(Math.max(1, ttlMs));
    const add = (header: string): Promise<number> => {
      const args = [by, lifeMs, header, isEncoded ? 1 : 0, decoded?.data ?? '', decoded?.value ?? ''];
      return this.#tagged.write(leftMs(endMs, time), (compared, ms) =>
        this.#write(incrementScript, key, [...args, ...compared], ms),
      );
    };
    try {
      // Most increments find their counter, and need not open its tags.
      return await add(tags.length === 0 ? '' : UNOPENED_TAGS);
    } catch (error) {
      if (!(error instanceof ReplyFailure) || error.replyCode !== UNOPENED_TAGS) throw error;
      return add((await this.tags.open(tags, lifeMs, endMs)).header);
    }
  }

  async beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    const token = this.#tokens.next();
    const granted = (reply: Reply<string>): string | undefined => {
      this.waits.changed(key);
      return Array.isArray(reply) && reply[1] === token ? token : undefined;
    };
    const args = [token, this.#leaseMs, MAX_WRITERS];
    const options = { deadlineMs, decode: utf8Text, take: granted };
    try {
      return await this.#scripts.run(beginWriteScript, key, args, options);
    } catch (error) {
      this.#unused.abandon(key, token, error);
      if (isLate(error)) this.#changed(key);
      throw error;
    }
  }

  invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return this.tags.change(tag, kind, deadlineMs);
  }

  /** `remove` for a key that may not be UTF-8. */
  removeBytes(key: Uint8Array, deadlineMs: number): Promise<boolean> {
    return this.#scripts.run(removeScript, key, [], {
      deadlineMs,
      take: (reply: Reply) => count(reply) === 1,
    });
  }

  /** `remove`: how each key is deleted. */
  async clear(
    prefix: string,
    deadlineMs: number,
    remove = (key: Uint8Array, ms: number) => this.removeBytes(key, ms),
  ): Promise<number> {
    const { time, caller } = this.#parts;
    await this.#scripts.unsent.allSent();
    const prefixBytes = Buffer.from(prefix);
    // A prefix that ends within the marker of a tag's name is meant for keys that only look similar.
    const isMeant = (key: Uint8Array): boolean => tagOffset(key) < 0 || tagOffset(key) >= prefixBytes.length;
    const removeAll = (keys: Uint8Array[], ms: number): Promise<number>[] =>
      keys.filter(isMeant).map((key) => remove(key, ms).then(Number));
    try {
      // Deletes the key that equals the prefix. And a replica, which may lack the keys, refuses this command.
      const removed = Number(await remove(prefixBytes, callDeadline(deadlineMs)));
      return removed + (await deleteByPrefix(caller, { prefix, deadlineMs, time, remove: removeAll }));
    } catch (error) {
      if (isLate(error)) this.#changed(undefined);
      throw error;
    } finally {
      // Keys that are waited for may have been deleted, and the server does not report our own changes.
      this.waits.changed(undefined);
    }
  }

  /** The keys of leases that a successor of this server may still have, by token. They are forgotten here. */
  takeFills(): ReadonlyMap<string, string> {
    return this.#fills.take(this.#parts.time.now());
  }

  /** Gives back leases that could not be given back without a connection, or may be left after a failover. */
  connected(): void {
    this.#unused.connected(this.takeFills());
  }

  /** Changes are not reported now, so all waiting reads are woken. */
  disconnected(): void {
    this.#scripts.disconnected();
    this.#direct?.disconnected();
    this.tags.reported(undefined);
    this.waits.changed(undefined);
  }

  close(): void {
    this.waits.close();
    this.#parts.close();
  }

  #openTags(key: string, payload: TaggedPayload, endMs: number): Promise<OpenTags> {
    return this.#scripts.unsent.add(key, this.tags.open(payload.tags, lifeMsOf(payload), endMs));
  }

  /** `isOwn`: see `#counted`. `isDue`: see `ScriptCall`. */
  async #write(
    script: LuaScript,
    key: string,
    args: readonly Argument[],
    deadlineMs: number,
    isOwn = false,
    isDue = false,
  ): Promise<number> {
    const take = (reply: Reply): number => {
      this.waits.changed(key);
      return this.#counted(key, reply, isOwn);
    };
    try {
      return await this.#scripts.run(script, key, args, { deadlineMs, take, isDue });
    } catch (error) {
      if (isLate(error)) this.#changed(key);
      throw error;
    }
  }

  /** `isOwn`: if the script answers 1, it has written the key. */
  #counted(key: string, reply: Reply, isOwn: boolean): number {
    const { own } = this.#parts;
    if (isOwn && reply === 1) own?.wrote(key);
    else own?.answered();
    return count(reply);
  }

  async #watch(key: string, isAnnounced: boolean): Promise<number> {
    const announce = isAnnounced ? this.#parts.announce : undefined;
    return this.#scripts.run(watchScript, key, [], { deadlineMs: ASIDE_MS, take: count }, () => announce?.());
  }

  /** Undefined: any key. */
  #changed(key: string | undefined): void {
    this.waits.changed(key);
    this.#tellInvalidated(key);
  }

  #tellInvalidated(key: string | undefined): void {
    if (this.#options.tracks) this.#host.onInvalidated(key, this.#node);
  }
}

function count(reply: Reply): number {
  if (typeof reply === 'number') return reply;
  throw new ClientError('PROTOCOL', `a script was answered with ${typeof reply} where a number was due`, {
    mayHaveRun: true,
  });
}

/**
 * The driver for a Redis or Valkey server. Load leases are implemented by Lua scripts that take one round trip each,
 * and lua/open-key.ts shows what they store. The scripts reply in the same way as the LEASE commands of a Nuthatch
 * node. docs/reference/limits.md lists the differences.
 *
 * The client creates the tokens, so it can release a load lease even if the reply that granted it never arrived. When
 * the driver writes a key, it wakes the key's waiting readers itself, because not every server reports changes. It also
 * wakes them when a write misses its deadline, since the write may have been executed.
 */

import type { Reply } from '../../../resp/index.js';
import type { Argument } from '../../connection/command-encoder.js';
import { utf8Text } from '../../connection/string-decoders.js';
import { ClientError, isDenied, ReplyFailure } from '../../errors/errors.js';
import { NO_TAGS, RESERVED } from '../../keys/tag-names.pure.js';
import { leaseClock, leftMs } from '../../time/time-source.js';
import type { Answer, FailedAnswer } from '../answer.js';
import { failedAnswer, withTags } from '../answer.js';
import { callDeadline, deleteByPrefix } from '../delete-by-prefix.js';
import type {
  BarrierAge,
  CounterOptions,
  Engine,
  EngineListener,
  EngineOptions,
  Payload,
  ReadHandler,
  ReadMode,
} from '../engine.js';
import { isLook, leaseMsOf, UNTRACKED } from '../engine.js';
import type { InvalidationKind } from '../invalidation-kind.pure.js';
import type { KeyMarks } from '../key-marks.js';
import { LeaseReplyPool } from '../lease-reply.js';
import { ValueLimit } from '../value-limit.js';
import { DirectReads } from './direct-reads.js';
import { bareToken } from './history/history.js';
import { doubtIn, type HistoryCall, ServerHistory, type Verdict } from './history/server-history.js';
import { LateInvalidations, type Repeat } from './late-invalidations.js';
import { createdAtMs, LeaseTokens } from './lease-tokens.js';
import type { LeaseWaits } from './lease-waits.js';
import { beginWriteScript } from './lua/begin-write.js';
import { failScript } from './lua/fail.js';
import { fillScript } from './lua/fill.js';
import { fillStaleScript } from './lua/fill-stale.js';
import { forceScript, restoreScript } from './lua/force.js';
import { forgetFailureScript } from './lua/forget-failure.js';
import { incrementScript, UNOPENED_TAGS } from './lua/increment.js';
import { watchScript } from './lua/lease-time-left.js';
import type { LuaScript } from './lua/lua-script.js';
import { markLoadedStaleScript, markStaleScript } from './lua/mark-stale.js';
import { putScript } from './lua/put.js';
import { readScript } from './lua/read.js';
import { removeIfLeasedScript, removeScript } from './lua/remove.js';
import { renewScript } from './lua/renew.js';
import { DELETED_TAG_MS, isMarked, reportingMarks } from './lua/report-marks.js';
import { revokeScript } from './lua/revoke.js';

import { OutdatedLoads, type StaleEntry } from './outdated-loads.js';

import { type Entry, PlainLeases } from './plain-leases.js';
import type { RedisDriverParts } from './redis-driver-parts.js';
import { type ScriptCall, ScriptCalls } from './script-calls.js';
import { type LeaseTime, LeaseTimes } from './tags/lease-times.js';
import { RecentMap } from './tags/recent-map.js';
import { CURRENT, type OpenTags, TagTracker } from './tags/tag-invalidation.js';
import { TagKeys } from './tags/tag-keys.js';
import {
  type AskedTags,
  type AskScript,
  isUntagged,
  TaggedReads,
  tagArguments,
  tagHeaderIn,
} from './tags/tagged-reads.js';
import { isLate, RecentFills, UnusedLeases } from './unused-leases.js';

/** The maximum number of concurrent write-throughs of one key. Each adds about 45 bytes to the key's header. */
const MAX_WRITERS = 64;
const MAX_ERROR_CHARS = 1_024;
/** Separates the error of a failed load from the tag header of that load. */
const TAGS_MARK = '\0';
/** With these limits, an error and its tags fit into the part of a key that the scripts read first. */
const MAX_TAGGED_ERROR_CHARS = 256;
const MAX_ERROR_TAGS_BYTES = 3_000;
/** The deadline for commands that no caller is waiting for. */
const BACKGROUND_DEADLINE_MS = 1_000;
/** The driver remembers at least this many of the keys that it has deleted, until they are read. */
const MIN_REMEMBERED_DELETES = 500;

interface WriteKind {
  /**
   * True if the script replies with 1 to indicate that it has written the key. After such a reply, the driver expects
   * an invalidation for that key.
   */
  readonly expectsOwnPush: boolean;
  /** See `ScriptCall.isDue`. */
  readonly isDue: boolean;
  /** See `LinkCallOptions.canWait`. */
  readonly canWait: boolean;
}

const PLAIN_WRITE: WriteKind = { expectsOwnPush: false, isDue: false, canWait: false };
const INVALIDATION: WriteKind = { ...PLAIN_WRITE, canWait: true };
const TAGGED_PUT: WriteKind = { ...PLAIN_WRITE, isDue: true };
const FILL: WriteKind = { expectsOwnPush: true, isDue: true, canWait: true };
const RENEWAL: WriteKind = { ...PLAIN_WRITE, expectsOwnPush: true };

export class RedisDriver implements Engine {
  readonly waits: LeaseWaits;
  readonly #parts: RedisDriverParts;
  readonly #options: EngineOptions;
  readonly #listener: EngineListener;
  readonly #node: number;
  readonly #scripts: ScriptCalls;
  readonly #replies: LeaseReplyPool;
  readonly tagKeys: TagKeys;
  readonly tags: TagTracker;
  readonly history: ServerHistory;
  readonly #tagged: TaggedReads;
  readonly #tokens: LeaseTokens;
  readonly #leaseTimes = new LeaseTimes();
  readonly #outdated = new OutdatedLoads();
  readonly #unused: UnusedLeases;
  readonly #leaseMs: number;
  readonly #leaseNow: () => number;
  readonly #fills: RecentFills;
  readonly #direct: DirectReads | undefined;
  /** These keys are probably still missing, so they are read together with the request for a load lease. */
  readonly #deletedKeys = new RecentMap<true>(MIN_REMEMBERED_DELETES);
  readonly #valueLimit: ValueLimit;
  /** It is undefined in a cluster. */
  readonly #late: LateInvalidations | undefined;

  constructor(parts: RedisDriverParts, options: EngineOptions, listener: EngineListener) {
    this.#parts = parts;
    this.#options = options;
    this.#listener = listener;
    this.#node = options.node ?? 0;
    this.#leaseMs = wholeMs(options.leaseMs);
    this.#leaseNow = leaseClock(parts.time);
    this.#fills = new RecentFills(this.#leaseMs);
    this.#scripts = new ScriptCalls(parts.caller, parts.time, parts.prepare);
    this.#valueLimit = new ValueLimit(parts.caller, parts.time);
    this.#unused = new UnusedLeases(this.#scripts);
    this.#replies = new LeaseReplyPool(options.serializer, listener, this.#node);
    this.#tokens = new LeaseTokens(parts.time);
    this.tags =
      parts.tags ??
      new TagTracker({
        time: parts.time,
        keyPrefix: parts.keyPrefix,
        pending: options.pendingTags,
        cachePrefix: options.barriers?.prefix,
        keepsOrder: parts.seesOtherKeys,
        at: (tag, ms, call, options) => {
          const calls = (): ReturnType<typeof call> => call(this.tagKeys, ms);
          return parts.guardTag === undefined
            ? calls()
            : parts.guardTag(tag, ms, calls, options?.isChange ?? false);
        },
        changed: (tag) => this.#tellInvalidated(tag),
      });
    const checksHistory = options.keepAfterFailover !== true;
    this.history = new ServerHistory(parts, this.#scripts, this.tags.histories, checksHistory);
    this.#late = parts.isCluster
      ? undefined
      : new LateInvalidations(this.history, this.tags.histories, parts.time);
    this.tagKeys = new TagKeys(parts, this.#scripts, this.history, this.#late);
    const ask: AskScript = (...read) => this.#askScript(...read);
    this.#tagged = new TaggedReads(
      this.tags,
      parts.time,
      ask,
      () => (this.tags.areReported ? listener.stamp(this.#node) : UNTRACKED),
      (key) => options.near?.trustsPushes === true && options.near.insistsOn(key),
    );
    if (parts.readsDirectly === true) {
      const { unsent } = this.#scripts;
      this.#direct = new DirectReads(
        parts,
        options.serializer,
        listener,
        this.#node,
        ask,
        this.#tagged,
        unsent,
        this.history,
      );
      if (parts.hasPlainLeases === true)
        this.#direct.plain = new PlainLeases({
          caller: parts.caller,
          leaseMs: this.#leaseMs,
          tokens: this.#tokens,
          times: this.#leaseTimes,
          unused: this.#unused,
          clock: this.#direct.clock,
          history: this.history,
          leaseNow: this.#leaseNow,
          needsExactTime: () => this.tags.areUsed && parts.reportsInOrder?.() === true,
        });
    }
    this.waits = parts.waits((key) => listener.onLoadFinished(key), {
      look: (key) => this.#watch(key),
      track: (key) => this.#watch(key, () => parts.announce?.(key)),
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

  read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    if (!this.#deletedKeys.isEmpty && !isLook(mode) && this.#deletedKeys.delete(key))
      return (
        this.#direct?.readMissing(key, mode, deadlineMs, handler) ??
        this.#askScript(key, mode, deadlineMs, handler)
      );
    if (this.#direct !== undefined && mode !== 'early' && mode !== 'primary')
      return this.#direct.read(key, mode, deadlineMs, handler);
    const endMs = this.#parts.time.now() + deadlineMs;
    const tags = this.#tagged.areUsed ? this.#tagged.expect(key, endMs) : undefined;
    return tags === undefined
      ? this.#askScript(key, mode, deadlineMs, handler)
      : this.#tagged.read(tags.header, key, mode, endMs, handler, tags);
  }

  /** Reads a key with the read script. `tags` is the result of comparing the value's tags with their current state. */
  #askScript<R>(
    key: string,
    mode: ReadMode,
    deadlineMs: number,
    handler: ReadHandler<R>,
    tags?: AskedTags,
    verdict?: Verdict,
  ): Promise<R> {
    const endMs = this.#parts.time.now() + deadlineMs;
    const answered = (answer: Answer): R | Promise<R> => {
      const { status, leaseMs, token } = answer;
      if (token === undefined) this.#parts.own?.answered();
      else this.#parts.own?.wrote(key);
      if (leaseMs > 0 && (status === 'wait' || status === 'stale')) {
        this.waits.begin(key, leaseMs);
        if (this.#direct !== undefined) this.#direct.waits = this.waits;
      }
      if (status === 'failed' && answer.error.includes(TAGS_MARK))
        return this.#checkFailure(key, mode, endMs, handler, answer);
      // The script answers only if the value has the tags that were checked. An error does not share them.
      const names =
        tags === undefined || status === 'failed' ? NO_TAGS : this.#tagged.namesIn(tags.header, key, mode);
      return handler.onAnswer(withTags(answer, names, tags?.stamp ?? answer.stamp));
    };
    const newToken = isLook(mode) ? undefined : this.#tokens.next();
    const failed = (error: unknown): R | Promise<R> => {
      const header = tagHeaderIn(error);
      if (header !== undefined) return this.#tagged.read(header, key, mode, endMs, handler);
      if (isUntagged(error)) {
        this.#tagged.forget(key);
        return this.#askScript(key, mode, leftMs(endMs, this.#parts.time), handler, undefined, verdict);
      }
      const doubt = doubtIn(error);
      if (doubt !== undefined)
        return this.history.judge(key, doubt, endMs).then(
          (next) => this.#askScript(key, mode, leftMs(endMs, this.#parts.time), handler, tags, next),
          (problem) => handler.onError(problem),
        );
      if (newToken !== undefined) this.#unused.requestFailed(key, newToken, error);
      return handler.onError(error);
    };
    const { decode, take } = this.#replies.next(key, deadlineMs, { onAnswer: answered, onError: failed });
    const args = [
      typeof mode === 'object' ? mode.shareMs : isLook(mode) ? 'look' : mode,
      newToken ?? '',
      leaseMsOf(mode, this.#leaseMs),
    ];
    if (tags !== undefined) args.push(...tagArguments(tags));
    args.push(...this.history.argumentsFor(key, verdict));
    const takeAll = (reply: Reply<unknown>): R => {
      this.#takeLeaseTime(key, reply, typeof mode === 'object' ? undefined : newToken);
      this.#outdated.granted(reply, tags?.header, newToken);
      return take(reply);
    };
    const options = { deadlineMs, decode, take: takeAll, failed, canWait: true, isRead: true };
    return this.#scripts.run(readScript, key, args, options);
  }

  /**
   * Removes the server's time from a reply, and remembers it.
   *
   * @param unshared The token of the request, unless it has asked for a load lease that other readers may share.
   */
  #takeLeaseTime(key: string, reply: Reply<unknown>, unshared: string | undefined): void {
    if (!Array.isArray(reply) || reply[0] !== 'load') return;
    const [, token, leaseMs] = reply;
    const [serverUs] = reply.splice(3);
    if (typeof token !== 'string' || typeof serverUs !== 'number') return;
    const record =
      bareToken(token) === unshared
        ? this.#direct?.plain?.grantedByScript(key, unshared, serverUs, Number(leaseMs))
        : undefined;
    const receivedMs = this.#leaseNow();
    this.#leaseTimes.add(token, { serverUs, receivedMs, tripMs: receivedMs - createdAtMs(token), record });
  }

  /** In a cluster and behind a proxy, a key and its tags may be on servers with different clocks. */
  #timeForTags(lease: LeaseTime | undefined): LeaseTime | undefined {
    return this.#parts.reportsInOrder?.() === true ? lease : undefined;
  }

  /** Passes on the error of a load with tags. If one of them has changed, it removes the error and reads again. */
  async #checkFailure<R>(
    key: string,
    mode: ReadMode,
    endMs: number,
    handler: ReadHandler<R>,
    answer: FailedAnswer,
  ): Promise<R> {
    const { time } = this.#parts;
    const at = answer.error.indexOf(TAGS_MARK);
    const header = answer.error.slice(at + 1);
    let isCurrent: boolean;
    try {
      isCurrent = (await this.tags.check(header, endMs)).staleMs === CURRENT;
      if (!isCurrent) await this.#write(forgetFailureScript, key, [answer.error], leftMs(endMs, time));
    } catch (error) {
      return handler.onError(error);
    }
    if (!isCurrent) return this.#askScript(key, mode, leftMs(endMs, time), handler);
    const stale = answer.isThere ? answer : undefined;
    const names = this.#tagged.namesIn(header, key, mode);
    return handler.onAnswer(
      failedAnswer(answer.error.slice(0, at), stale, UNTRACKED, answer.node, undefined, names),
    );
  }

  fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    return this.#valueLimit.send(key, payload.data, deadlineMs, () => {
      const lease = this.#leaseTimes.take(token);
      const stale = this.#outdated.take(ownPartOf(token), payload);
      const filled = hasTags(payload)
        ? this.#fillWithTags(key, token, payload, lease, deadlineMs)
        : this.#fill(key, token, entryOf(payload, undefined), lease, deadlineMs);
      if (stale === undefined) return filled;
      const endMs = this.#parts.time.now() + deadlineMs;
      return filled.then((isStored) => isStored || this.#fillStale(key, token, payload, stale, endMs));
    });
  }

  /** Stores the result of a refused fill as a stale value, if that is safe (see outdated-loads.ts). The fill stays refused. */
  async #fillStale(
    key: string,
    token: string,
    payload: Payload,
    stale: StaleEntry,
    endMs: number,
  ): Promise<false> {
    const open = (tags: readonly string[]) => this.tags.openForLoad(tags, lifeMsOf(payload), endMs);
    try {
      const { tags: names = [] } = payload;
      const tags = names.length === 0 ? undefined : await open(names);
      const unproven = tags === undefined ? [] : this.#outdated.unprovenTags(stale, tags.header);
      if (
        unproven.length > 0 &&
        (await open(unproven.map((at) => names[at]))).unchangedSinceMs > createdAtMs(token)
      )
        return false;
      const args = [stale.proof, ...entryOf(payload, tags)];
      await this.#write(fillStaleScript, key, args, leftMs(endMs, this.#parts.time));
    } catch {
      // The previous stale value stays, and the next read refreshes it.
    }
    return false;
  }

  async #fillWithTags(
    key: string,
    token: string,
    payload: TaggedPayload,
    lease: LeaseTime | undefined,
    deadlineMs: number,
  ): Promise<boolean> {
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const tags = await this.#scripts.unsent.add(
      key,
      this.tags.openForLoad(payload.tags, lifeMsOf(payload), endMs, this.#timeForTags(lease)),
    );
    if (tags.unchangedSinceMs > createdAtMs(token)) {
      // While the slot is migrating, the load lease may be on another node. The router must see that redirection.
      await this.#release(key, token, '', 0, leftMs(endMs, time));
      return false;
    }
    const isStored = await this.#fill(key, token, entryOf(payload, tags), lease, leftMs(endMs, time));
    // The server might not report changes to the tags, so the value must be kept out of the near cache.
    if (!this.tags.areReported) this.#tellInvalidated(key);
    return isStored;
  }

  #fill(
    key: string,
    token: string,
    entry: Entry,
    lease: LeaseTime | undefined,
    deadlineMs: number,
  ): Promise<boolean> {
    const { caller, prepare, time } = this.#parts;
    const sentMs = time.now();
    const noted = (isStored: boolean): boolean => {
      if (isStored) this.#fills.add(key, token, sentMs);
      return isStored;
    };
    const command = lease && this.#direct?.plain?.fillCommand(key, token, lease, entry);
    if (command === undefined)
      return this.#underLease(key, token, deadlineMs, (last, ms) =>
        this.#write(fillScript, key, [token, ...entry, ...last], ms, FILL, (count) => noted(count === 1)),
      );
    const take = (reply: Reply): boolean => {
      this.waits.changed(key);
      return noted(reply !== null);
    };
    // Another program has replaced the load lease with a collection.
    const failed = (error: unknown): boolean =>
      error instanceof ReplyFailure && error.replyCode === 'WRONGTYPE'
        ? false
        : this.#writeFailed(key, error);
    const options = { deadlineMs, take, failed, canWait: true };
    prepare?.(key);
    return caller.call(command, options);
  }

  async fail(
    key: string,
    token: string,
    error: string,
    errorMs: number,
    deadlineMs: number,
    tags: readonly string[] = [],
  ): Promise<boolean> {
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const message = error.replaceAll(TAGS_MARK, ' ').slice(0, MAX_ERROR_CHARS);
    const lease = this.#timeForTags(this.#leaseTimes.take(token));
    if (tags.length === 0) return this.#release(key, token, message, errorMs, deadlineMs);
    // With a lifetime of 0, the keys of the tags would never expire.
    const opened = await this.tags
      .openForLoad(tags, Math.max(1, wholeMs(errorMs)), endMs, lease)
      .catch(() => undefined);
    const isCurrent = opened !== undefined && opened.unchangedSinceMs <= createdAtMs(token);
    const isShared = isCurrent && message !== '' && Buffer.byteLength(opened.header) <= MAX_ERROR_TAGS_BYTES;
    const text = isShared ? message.slice(0, MAX_TAGGED_ERROR_CHARS) + TAGS_MARK + opened.header : '';
    return (await this.#release(key, token, text, errorMs, leftMs(endMs, time))) && isCurrent;
  }

  #release(key: string, token: string, error: string, errorMs: number, deadlineMs: number): Promise<boolean> {
    const args = [error, wholeMs(errorMs)];
    const failed = (problem: unknown): never => {
      this.#unused.releaseFailed(key, token, problem);
      throw problem;
    };
    return this.#writeUnderLease(failScript, key, token, args, deadlineMs).catch(failed);
  }

  revoke(key: string, deadlineMs: number): Promise<boolean> {
    const take = (reply: Reply): boolean => {
      this.waits.changed(key);
      return this.#counted(key, reply, PLAIN_WRITE) === 1;
    };
    return this.#scripts.run(revokeScript, key, [], { deadlineMs, take });
  }

  async renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    this.#leaseTimes.renewed(token);
    const take = (reply: Reply): boolean => this.#counted(key, reply, RENEWAL) === 1;
    return this.#underLease(key, token, deadlineMs, (last, ms) =>
      this.#scripts.run(renewScript, key, [token, this.#leaseMs, ...last], { deadlineMs: ms, take }),
    );
  }

  put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    return this.#valueLimit.send(key, payload.data, deadlineMs, () => this.#put(key, payload, deadlineMs));
  }

  async #put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const tags = hasTags(payload)
      ? await this.#scripts.unsent.add(key, this.tags.open(payload.tags, lifeMsOf(payload), endMs))
      : undefined;
    const args = [...entryOf(payload, tags), ...this.history.putArguments];
    await this.#write(
      putScript,
      key,
      args,
      leftMs(endMs, time),
      tags === undefined ? PLAIN_WRITE : TAGGED_PUT,
    );
    this.#late?.acknowledged(key, this.#repeatInvalidation);
  }

  remove(key: string, deadlineMs: number): Promise<boolean> {
    this.#raiseBarriersFor(key);
    return this.#write(removeScript, key, [], deadlineMs, INVALIDATION, (entries) => {
      this.#deletedKeys.set(key, true);
      this.#late?.acknowledged(key, this.#repeatInvalidation);
      return entries === 1;
    });
  }

  removeIfLeased(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.#writeUnderLease(removeIfLeasedScript, key, token, [], deadlineMs);
  }

  markStale(key: string, deadlineMs: number): Promise<boolean> {
    this.#raiseBarriersFor(key);
    return this.#write(markStaleScript, key, [], deadlineMs, INVALIDATION, (entries) => {
      this.#late?.acknowledged(key, this.#repeatInvalidation);
      return entries === 1;
    });
  }

  readonly #repeatInvalidation: Repeat = async (key, deadlineMs) => {
    const send = (): Promise<boolean> =>
      this.#write(markLoadedStaleScript, key, [], deadlineMs, INVALIDATION);
    await (this.#options.marks?.write(key, 'expire', deadlineMs, send) ?? send());
    this.#tellInvalidated(key);
  };

  force(key: string, deadlineMs: number): Promise<string | undefined> {
    this.#options.marks?.report(key, 'unknown');
    return this.#takeLease(forceScript, key, [], deadlineMs);
  }

  restore(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.#writeUnderLease(restoreScript, key, token, [], deadlineMs);
  }

  async increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options: CounterOptions = {},
  ): Promise<number | undefined> {
    const { tags = [], isEncoded = false, decoded, mustExist = false } = options;
    const { time } = this.#parts;
    const endMs = time.now() + deadlineMs;
    const lifeMs = wholeMs(Math.max(1, ttlMs));
    const add = (header: string): Promise<number> => {
      const args = [by, lifeMs, header, isEncoded ? 1 : 0, decoded?.data ?? '', decoded?.value ?? ''];
      return this.#tagged.write(leftMs(endMs, time), (compared, ms) =>
        this.history.run(key, ms, (last, left) =>
          this.#write(incrementScript, key, [...args, ...compared, ...last], left, PLAIN_WRITE, Number),
        ),
      );
    };
    try {
      // The counter usually exists already, so the first attempt skips the round trip that fetches the states of its
      // tags.
      return await add(tags.length === 0 && !mustExist ? '' : UNOPENED_TAGS);
    } catch (error) {
      if (!(error instanceof ReplyFailure) || error.replyCode !== UNOPENED_TAGS) throw error;
      if (mustExist) return undefined;
      return add((await this.tags.open(tags, lifeMs, endMs)).header);
    }
  }

  beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    return this.#takeLease(beginWriteScript, key, [MAX_WRITERS], deadlineMs);
  }

  /** Runs a script that changes a key, and whose reply has the token in second place if it has granted a load lease. */
  async #takeLease(
    script: LuaScript,
    key: string,
    more: readonly Argument[],
    deadlineMs: number,
  ): Promise<string | undefined> {
    const token = this.#tokens.next();
    const granted = (reply: Reply<string>): string | undefined => {
      this.waits.changed(key);
      this.#parts.own?.answered();
      this.#late?.acknowledged(key, this.#repeatInvalidation);
      return Array.isArray(reply) && typeof reply[1] === 'string' ? reply[1] : undefined;
    };
    const args = [token, this.#leaseMs, ...more, ...this.history.argumentsFor(key)];
    const options = { deadlineMs, decode: utf8Text, take: granted };
    try {
      return await this.#scripts.run(script, key, args, options);
    } catch (error) {
      this.#unused.requestFailed(key, token, error);
      return this.#writeFailed(key, error);
    }
  }

  invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    this.#raiseBarriersFor(tag);
    return this.tags.change(tag, kind, deadlineMs);
  }

  async mark(key: string, ms: number, deadlineMs: number): Promise<void> {
    const [own] = this.#marksOf(key);
    await this.tags.open([own], ms + DELETED_TAG_MS, this.#parts.time.now() + deadlineMs);
  }

  async isMarked(key: string, deadlineMs: number): Promise<boolean> {
    const [ownMs, siteMs] = await Promise.all(
      this.#marksOf(key).map((tag) => this.tags.lifetime(tag, deadlineMs)),
    );
    return isMarked(ownMs, siteMs);
  }

  #marksOf(key: string): readonly string[] {
    return (this.#options.marks as KeyMarks).tags.marksOf(key);
  }

  barrierAge(_key: string, prefix: string, deadlineMs: number): Promise<BarrierAge> {
    return this.tags.barrierKey.ageOf(prefix, deadlineMs);
  }

  /** Like `remove`, but for a key that may not be valid UTF-8. */
  removeBytes(key: Uint8Array, deadlineMs: number): Promise<boolean> {
    return this.#scripts.run(removeScript, key, [], {
      deadlineMs,
      take: (reply: Reply) => count(reply) === 1,
    });
  }

  async #repeatClear(prefix: string, deadlineMs: number): Promise<void> {
    const { time, caller } = this.#parts;
    const failed = (error: unknown): number | Promise<never> =>
      error instanceof ReplyFailure && error.replyCode === 'WRONGTYPE' ? 0 : Promise.reject(error);
    const remove = (keys: Uint8Array[], ms: number): Promise<number>[] =>
      keys.map((key) =>
        this.#scripts.run(markLoadedStaleScript, key, [], { deadlineMs: ms, take: count, failed }),
      );
    await deleteByPrefix(caller, { prefix, deadlineMs, time, remove }).finally(() =>
      this.#changed(undefined),
    );
  }

  /** `remove` deletes a single key. The cluster router passes its own implementation. */
  async clear(
    prefix: string,
    deadlineMs: number,
    remove = (key: Uint8Array, ms: number) => this.removeBytes(key, ms),
  ): Promise<number> {
    const { time, caller } = this.#parts;
    this.#raiseBarriersFor(prefix);
    await this.#scripts.unsent.allSent();
    const prefixBytes = Buffer.from(prefix);
    const removeAll = (keys: Uint8Array[], ms: number): Promise<number>[] =>
      keys.map((key) => remove(key, ms).then(Number));
    try {
      // This deletes the key that equals the prefix. Because this is a write, it also makes `clear` fail on a replica,
      // where the scan could miss keys.
      const removed = Number(await remove(prefixBytes, callDeadline(deadlineMs)));
      const found = await deleteByPrefix(caller, { prefix, deadlineMs, time, remove: removeAll });
      // The suffix keeps this record apart from that of a key with the same name.
      this.#late?.acknowledged(prefix + RESERVED, (_, ms) => this.#repeatClear(prefix, ms));
      return removed + found;
    } catch (error) {
      if (isLate(error)) this.#changed(undefined);
      throw error;
    } finally {
      // Wake all waiting readers. Their keys may have been deleted, and the server does not report this connection's
      // own changes.
      this.waits.changed(undefined);
    }
  }

  /**
   * Returns the recent fills as a map from token to key, and clears the list. After a failover, the new primary may
   * still have their load leases.
   */
  takeFills(): ReadonlyMap<string, string> {
    return this.#fills.take(this.#parts.time.now());
  }

  /**
   * Releases leftover load leases: those that the driver could not release while it was disconnected, and those that a
   * failover may have left behind.
   */
  connected(): void {
    this.#leaseTimes.clear();
    this.#unused.connected(this.takeFills());
    void this.#late?.connected();
  }

  /** Wakes all waiting readers, because no changes are reported without a connection. */
  disconnected(): void {
    this.#scripts.disconnected();
    this.#direct?.clock.disconnected();
    this.#direct?.plain?.disconnected();
    this.tagKeys.disconnected();
    this.history.disconnected();
    this.tags.reported(undefined);
    this.waits.changed(undefined);
  }

  close(): void {
    this.waits.close();
    this.history.close();
    this.#parts.close();
  }

  #raiseBarriersFor(name: string): void {
    this.#options.barriers?.raiseFor(name, this.tags.barrierKey);
  }

  /** Runs a script whose first argument is a token. A load lease from an earlier history is released instead. */
  #underLease(key: string, token: string, deadlineMs: number, call: HistoryCall<boolean>): Promise<boolean> {
    return this.history.run(key, deadlineMs, call, {
      ageMs: () => this.#leaseNow() - createdAtMs(token),
      refuse: () => {
        this.#unused.release(key, token);
        this.waits.changed(key);
        return false;
      },
    });
  }

  #writeUnderLease(
    script: LuaScript,
    key: string,
    token: string,
    args: readonly Argument[],
    deadlineMs: number,
  ): Promise<boolean> {
    return this.#underLease(key, token, deadlineMs, (last, ms) =>
      this.#write(script, key, [token, ...args, ...last], ms),
    );
  }

  /** Runs a script that replies with a number. By default, it resolves to true if that is 1. */
  #write<R = boolean>(
    script: LuaScript,
    key: string,
    args: readonly Argument[],
    deadlineMs: number,
    kind = PLAIN_WRITE,
    toResult = isOne as (count: number) => R,
  ): Promise<R> {
    const take = (reply: Reply): R => {
      this.waits.changed(key);
      return toResult(this.#counted(key, reply, kind));
    };
    const failed = (error: unknown): never => this.#writeFailed(key, error);
    const { isDue, canWait } = kind;
    const options = { deadlineMs, take, failed, isDue, canWait };
    return this.#options.marks?.isWatched(key)
      ? this.#runReportingMarks(script, key, args, options)
      : this.#scripts.run(script, key, args, options);
  }

  #runReportingMarks<R>(
    script: LuaScript,
    key: string,
    args: readonly Argument[],
    options: ScriptCall<Uint8Array, R> & { readonly take: (reply: Reply) => R },
  ): Promise<R> {
    const { marks, isOfRing } = this.#options;
    const { keyPrefix = '', seesOtherKeys, tags: ofCluster } = this.#parts;
    if (!seesOtherKeys?.() || (isOfRing && ofCluster === undefined)) {
      marks?.report(key, 'unknown');
      return this.#scripts.run(script, key, args, options);
    }
    const take = (reply: Reply): R => {
      const [result, ownMs, siteMs] = Array.isArray(reply) ? reply : [reply];
      if (typeof ownMs !== 'number' || typeof siteMs !== 'number' || !seesOtherKeys())
        marks?.report(key, 'unknown');
      else if (isMarked(ownMs, siteMs)) marks?.report(key, 'marked');
      return options.take(result);
    };
    const [own, site] = this.#marksOf(key);
    const { deadlineMs, failed, isDue, canWait } = options;
    const call = { deadlineMs, take, failed, isDue, canWait } as typeof options;
    return this.#scripts.run(reportingMarks(script), key, [keyPrefix + own, keyPrefix + site, ...args], call);
  }

  #writeFailed(key: string, error: unknown): never {
    if (isLate(error)) this.#changed(key);
    if (isDenied(error)) this.#direct?.plain?.denied();
    throw error;
  }

  #counted(key: string, reply: Reply, { expectsOwnPush }: WriteKind): number {
    const { own } = this.#parts;
    if (expectsOwnPush && reply === 1) own?.wrote(key);
    else own?.answered();
    return count(reply);
  }

  async #watch(key: string, announce?: () => void): Promise<number> {
    return this.#scripts.run(
      watchScript,
      key,
      [],
      { deadlineMs: BACKGROUND_DEADLINE_MS, take: count },
      announce,
    );
  }

  /** Reports that a key may have changed. If `key` is undefined, any key may have changed. */
  #changed(key: string | undefined): void {
    this.waits.changed(key);
    this.#tellInvalidated(key);
  }

  #tellInvalidated(key: string | undefined): void {
    if (this.#options.near?.trustsPushes) this.#listener.onInvalidated(key, this.#node);
  }
}

/** Returns the token that this driver has created, without the stamp and the load lease that it shares. */
function ownPartOf(token: string): string {
  return bareToken(token).split('/').at(-1) as string;
}

function isOne(count: number): unknown {
  return count === 1;
}

function count(reply: Reply): number {
  if (typeof reply === 'number') return reply;
  throw new ClientError(
    'PROTOCOL',
    `A script should have returned a number, but its reply has the type ${typeof reply}.`,
    {
      mayHaveRun: true,
    },
  );
}

/** 100 years. An entry with a longer TTL is stored without a TTL, because Lua prints only 14 digits exactly. */
const MAX_MS = 100 * 365 * 86_400_000;

/**
 * Converts an entry to the arguments of the fill and put scripts. The time at which the entry becomes stale is stored
 * even if the key expires at the same time, because direct-reads.ts needs that field.
 */
function entryOf(payload: Payload, tags: OpenTags | undefined): Entry {
  const { data, ttlMs, freshMs, loadMs, isAbsent } = payload;
  const aliveMs = freshMs > MAX_MS ? 0 : wholeMs(Math.max(1, Math.min(freshMs, ttlMs)));
  return [data, lifeMsOf(payload), aliveMs, wholeMs(loadMs), isAbsent ? 1 : 0, tags?.header ?? ''];
}

interface TaggedPayload extends Payload {
  readonly tags: readonly string[];
}

function hasTags(payload: Payload): payload is TaggedPayload {
  return payload.tags !== undefined && payload.tags.length > 0;
}

/** Returns the TTL as the scripts expect it, where 0 means that the entry never expires. */
function lifeMsOf({ ttlMs }: Payload): number {
  return ttlMs > MAX_MS ? 0 : wholeMs(Math.max(1, ttlMs));
}

function wholeMs(ms: number): number {
  return Math.min(MAX_MS, Math.max(0, Math.ceil(ms)));
}

/** The commands of load leases (docs/reference/protocol.md). The leases themselves are in store/load-leases.ts. */
import { byteString } from '../../../base/index.js';
import type { CommandName, ReplyWriter, Request } from '../../../resp/index.js';
import { type LeaseAnswer, type Loaded, MAX_KEY_BYTES, needsLease, type Ref } from '../../../store/index.js';
import type { BlockedCommand } from '../../connection/session.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { hasWildcardToken, tokenArgument } from '../../dispatch/lease-tokens.js';
import { integerArgument } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { deleteKey } from './keys.js';
import { tagArguments } from './tags.js';
import {
  changed,
  changedLifetimes,
  deletedMissing,
  hashOf,
  isCollection,
  isNewKey,
  locateKey,
  notify,
  refuse,
  replyValue,
} from './values.js';

const DEFAULT_LEASE_MS = 5_000;
export const MAX_LEASE_MS = 60_000;
const DEFAULT_ERROR_MS = 1_000;
/** 100 years: sums with the current time stay exact. */
export const MAX_MS = 100 * 365 * 86_400_000;
const MAX_ERROR_BYTES = 1_024;

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export const leaseHandlers = {
  /** LEASE.GET key [NOLEASE | COPY | EARLY | WRITE | NEXT] [WAIT ms] [LEASE ms] [SHARE ms] [NESTED] [QUIET] [KEEP] */
  'lease.get'(session, request) {
    if (!parseGetOptions(session, request)) return;
    if (request.lengths[1] > MAX_KEY_BYTES) return session.out.error(errors.keyTooLong);
    if (options.isNested) session.node.leases.table.barriers.hasLoaders = true;
    if (options.isQuiet) session.node.hotKeys.skipCommand();
    if (options.writes) beginWrite(session, request);
    else if (options.wantsNext) {
      session.node.nextValues.request(session, request);
      session.out.ok();
    } else if (options.waitMs > 0 && !session.inExec) askAndWait(session, request, options.waitMs);
    else {
      const answer = ask(session, request, session.protocol === 3);
      // Only a hit is tracked. Otherwise, the fill would send an invalidation to every client that has missed the key.
      if (options.keeps && answer?.status === 'hit') session.node.tracking.keep(session);
      replyAnswer(session, answer, options);
      // A hit takes no memory.
      if (answer?.status === 'hit') return;
    }
    session.node.accountExternalBytes();
  },
  /** LEASE.FILL key token value [PX ms] [FRESH ms] [LOAD ms] [ABSENT] [TAGS count tag [tag ...]] [IFSAME] [KEEP] */
  'lease.fill'(session, request) {
    if (!parseFillOptions(session, request)) return;
    const { node, out } = session;
    const { block, starts, lengths } = request;
    if (lengths[1] > MAX_KEY_BYTES) return out.error(errors.keyTooLong);
    const token = tokenArgument(request, 2);
    const given: Loaded = { value: block, at: starts[3], length: lengths[3], ...fill };
    const what = fill.isIfSame ? ifSame(session, request, given) : given;
    if (what === undefined) return out.integer(0);
    const { table } = node.leases;
    const isNew = isNewKey(session, request, 1);
    const outcome = hasWildcardToken(request)
      ? table.put(session.db, block, starts[1], lengths[1], what)
      : table.fill(session.db, block, starts[1], lengths[1], token, what, node.clock.monotonicMs());
    if (outcome === 'accepted') {
      node.stats.leaseFills++;
      if (fill.keeps) node.tracking.keep(session);
      node.nextValues.filled(session, request, fill.keeps);
      changed(session, request, 1);
      if (isNew) notify(session, request, 1, 'new');
      notify(session, request, 1, 'set');
      if (fill.expiry !== 0) notify(session, request, 1, 'expire');
      out.integer(1);
      // Tracking accounts for the memory later. Doing it now could evict the value before its tags have been tracked.
      if (node.tracking.readerOf(session) !== undefined) return;
    } else if (outcome !== 'too large') {
      if (outcome === 'stale') node.keyspace.changedStale(session, block, starts[1], lengths[1]);
      node.stats.leaseRefusals++;
      out.integer(0);
    } else {
      refuse(session, request, 1);
    }
    node.accountExternalBytes();
  },

  /** LEASE.FAIL key token [message [PX ms [TAGS count tag [tag ...]]]] */
  'lease.fail'(session, request) {
    const { node, out } = session;
    const [hasTime, hasTags] = [request.count > 4, request.count > 6];
    if (hasTime && (request.count < 6 || !request.is(4, 'PX'))) return out.error(errors.syntax);
    if (hasTags && (request.count < 9 || !request.is(6, 'TAGS') || !request.is(7, `${request.count - 8}`)))
      return out.error(errors.syntax);
    const errorMs = hasTime ? msArgument(session, request, 5, 0, MAX_LEASE_MS) : DEFAULT_ERROR_MS;
    if (errorMs === undefined) return;
    const tags = hasTags ? tagArguments(session, request, 8, request.count - 8) : [];
    if (tags === undefined) return;
    const { block, starts, lengths } = request;
    const error = request.count > 3 ? request.text(3).slice(0, MAX_ERROR_BYTES) : '';
    const now = node.clock.monotonicMs();
    const token = tokenArgument(request, 2);
    const { table } = node.leases;
    const good = hasWildcardToken(request)
      ? table.revoke(session.db, block, starts[1], lengths[1], now)
      : table.fail(session.db, block, starts[1], lengths[1], token, error, errorMs, now, tags);
    // A 1 confirms that the key has not been invalidated, which only the holder of the write lease can know.
    out.integer(good && node.gate?.member.holdsLease() !== false ? 1 : 0);
  },

  'lease.renew'(session, request) {
    const { node, out } = session;
    let leaseMs: number | undefined = DEFAULT_LEASE_MS;
    if (request.count !== 3 && (request.count !== 5 || !request.is(3, 'LEASE')))
      return out.error(errors.syntax);
    if (request.count === 5) leaseMs = msArgument(session, request, 4, 1, MAX_LEASE_MS);
    if (leaseMs === undefined) return;
    const { block, starts, lengths } = request;
    const now = node.clock.monotonicMs();
    const token = tokenArgument(request, 2);
    const good = node.leases.table.renew(session.db, block, starts[1], lengths[1], token, leaseMs, now);
    out.integer(good ? 1 : 0);
  },

  /** LEASE.FORCE key milliseconds */
  'lease.force'(session, request) {
    const { node } = session;
    const leaseMs = msArgument(session, request, 2, 1, MAX_LEASE_MS);
    if (leaseMs === undefined) return;
    const { block, starts, lengths } = request;
    const ref = locateKey(session, request, 1);
    if (isCollection(session, ref)) return session.out.error(errors.wrongType);
    const freshUntil = ref === 0 || node.store.isStale(ref) ? undefined : node.store.freshUntil(ref);
    markStale(session, request, 1);
    // No earlier load may replace a value that LEASE.RESTORE can make fresh again.
    node.leases.table.changed(session.db, block, starts[1], lengths[1]);
    if (freshUntil === undefined) return replyLoad(session.out, undefined, 0);
    const [client, now] = [node.leases.clientOf(session), node.clock.monotonicMs()];
    const how = { leaseMs, freshUntil };
    const token = node.leases.table.askToForce(client, session.db, block, starts[1], lengths[1], how, now);
    if (token !== undefined) node.stats.leaseGrants++;
    replyLoad(session.out, token, token === undefined ? 0 : leaseMs);
    node.accountExternalBytes();
  },

  /** LEASE.RESTORE key token */
  'lease.restore'(session, request) {
    const { node } = session;
    const { block, starts, lengths } = request;
    const [token, now] = [tokenArgument(request, 2), node.clock.monotonicMs()];
    const isRestored = node.leases.table.restore(session.db, block, starts[1], lengths[1], token, now);
    if (isRestored) changedLifetimes(session, request, 1);
    session.out.integer(isRestored ? 1 : 0);
  },

  /** LEASE.DEL key token */
  'lease.del'(session, request) {
    const { node } = session;
    const { block, starts, lengths } = request;
    const [token, now] = [tokenArgument(request, 2), node.clock.monotonicMs()];
    const isValid = node.leases.table.isValid(session.db, block, starts[1], lengths[1], token, now);
    session.out.integer(isValid && deleteKey(session, request, 1) ? 1 : 0);
  },

  'lease.expire'(session, request) {
    for (let i = 1; i < request.count; i++)
      if (isCollection(session, locateKey(session, request, i))) return session.out.error(errors.wrongType);
    let count = 0;
    for (let i = 1; i < request.count; i++) if (markStale(session, request, i)) count++;
    session.out.integer(count);
    session.node.accountExternalBytes();
  },

  'lease.void'(session, request) {
    const { node, out } = session;
    const { block, starts, lengths } = request;
    out.integer(node.leases.table.changedPrefix(session.db, block, starts[1], lengths[1]));
    node.accountExternalBytes();
  },
} satisfies Partial<Record<CommandName, Handler>>;

const options = {
  early: false,
  lookOnly: false,
  isOfCopy: false,
  writes: false,
  isNested: false,
  /** True if the read is not a lookup of the application, so that it counts neither as a hit nor as a miss. */
  isQuiet: false,
  keeps: false,
  wantsNext: false,
  waitMs: 0,
  leaseMs: DEFAULT_LEASE_MS,
  shareMs: undefined as number | undefined,
};

function parseGetOptions(session: CommandSession, request: Request): boolean {
  // `Object.assign` takes a twentieth of the time of a hit.
  options.early = false;
  options.lookOnly = false;
  options.isOfCopy = false;
  options.writes = false;
  options.isNested = false;
  options.isQuiet = false;
  options.keeps = false;
  options.wantsNext = false;
  options.waitMs = 0;
  options.leaseMs = DEFAULT_LEASE_MS;
  options.shareMs = undefined;
  let modes = 0;
  for (let i = 2; i < request.count; i++) {
    const hasValue = i + 1 < request.count;
    if (request.is(i, 'KEEP')) {
      options.keeps = true;
      continue;
    }
    if (request.is(i, 'NOLEASE')) options.lookOnly = true;
    else if (request.is(i, 'COPY')) options.lookOnly = options.isOfCopy = true;
    // An early refresh follows a hit, which has been counted.
    else if (request.is(i, 'EARLY')) options.early = options.isQuiet = true;
    else if (request.is(i, 'WRITE')) options.writes = true;
    else if (request.is(i, 'NEXT')) options.wantsNext = options.isQuiet = true;
    else if (request.is(i, 'WAIT') && hasValue) {
      const ms = msArgument(session, request, ++i, 1, MAX_MS);
      if (ms === undefined) return false;
      options.waitMs = ms;
      continue;
    } else if (request.is(i, 'LEASE') && hasValue) {
      const ms = msArgument(session, request, ++i, 1, MAX_LEASE_MS);
      if (ms === undefined) return false;
      options.leaseMs = ms;
      continue;
    } else if (request.is(i, 'SHARE') && hasValue) {
      options.shareMs = msArgument(session, request, ++i, 0, MAX_LEASE_MS);
      if (options.shareMs === undefined) return false;
      continue;
    } else if (request.is(i, 'NESTED')) {
      options.isNested = true;
      continue;
    } else if (request.is(i, 'QUIET')) {
      options.isQuiet = true;
      continue;
    } else modes = 2;
    modes++;
  }
  if (modes <= 1 && !(options.keeps && (options.waitMs > 0 || options.writes))) return true;
  session.out.error(errors.syntax);
  return false;
}

/** Returns undefined if the key holds a collection, for which no lease is granted. */
function ask(
  session: CommandSession,
  request: Request,
  waits: boolean,
  how: typeof options = options,
): LeaseAnswer | undefined {
  const { node } = session;
  const { block, starts, lengths } = request;
  const { early, leaseMs, shareMs } = how;
  // The client then asks the primary.
  const lookOnly = how.lookOnly || node.gate?.isReplica === true;
  const { table } = node.leases;
  const answer = table.read(
    session.db,
    block,
    starts[1],
    lengths[1],
    hashOf(session, request, 1),
    !how.isQuiet,
  );
  if (isCollection(session, answer.ref)) return undefined;
  const asked = { early, lookOnly, leaseMs, waits, shareMs };
  if (needsLease(answer, asked)) {
    const client = node.leases.clientOf(session);
    const now = node.clock.monotonicMs();
    table.askForLease(client, session.db, block, starts[1], lengths[1], asked, now);
    if (answer.token !== undefined) node.stats.leaseGrants++;
    if (answer.isFull) node.stats.leaseOverflows++;
  }
  if (answer.ref === 0) notify(session, request, 1, 'keymiss');
  return answer;
}

/** Answers when the load of another client ends, or at the deadline. */
function askAndWait(session: CommandSession, request: Request, waitMs: number): void {
  const { node } = session;
  const answer = ask(session, request, true);
  if (!answer?.willWake) {
    replyAnswer(session, answer, options);
    return;
  }
  node.stats.leaseWaits++;
  const how = { ...options, isQuiet: true };
  const later = request.copy();
  const command = session.lastCommand;
  // CLIENT CACHING applies to this command, even if it is answered later.
  const reader = node.tracking.readerOf(session);
  const reply = (waits: boolean): boolean => {
    // Another node may serve the key by now.
    const elsewhere = command === undefined ? undefined : node.gate?.routingError(session, command, later);
    if (elsewhere !== undefined) {
      node.outbox.push(session);
      session.out.error(elsewhere.text);
      return true;
    }
    const again = ask(session, later, waits, how);
    if (again?.willWake) return false;
    node.outbox.push(session);
    replyAnswer(session, again, how);
    if (reader !== undefined) node.tracking.rememberLater(session, reader, later, 1);
    return true;
  };
  const blocked: BlockedCommand = {
    deadlineMs: node.clock.monotonicMs() + waitMs,
    isMuted: session.unmuted !== undefined,
    timeOut: () => reply(false),
    askAgain: () => reply(true),
  };
  const key = byteString(later.block, later.starts[1], later.lengths[1]);
  node.leases.clientOf(session).blocked = { command: blocked, db: session.db, key };
  node.waits.block(session, blocked);
}

/** Marks the key in argument `i` as stale, and voids its load lease. Returns whether the key had an entry. */
function markStale(session: CommandSession, request: Request, i: number): boolean {
  const { clock, keyspace, leases, store } = session.node;
  const { block, starts, lengths } = request;
  const ref = locateKey(session, request, i);
  if (ref === 0) {
    deletedMissing(session, request, i);
    return false;
  }
  // An entry that is too large for the attribute is removed.
  const isKept = store.isStale(ref) || store.setFreshUntil(ref, store.now) !== 0;
  if (!isKept) store.remove(locateKey(session, request, i));
  leases.table.expired(session.db, block, starts[i], lengths[i], clock.monotonicMs());
  keyspace.changedStale(session, block, starts[i], lengths[i], 'lifetimes');
  notify(session, request, i, isKept ? 'expire' : 'del');
  return true;
}

function beginWrite(session: CommandSession, request: Request): void {
  const { node } = session;
  const { block, starts, lengths } = request;
  const ref = locateKey(session, request, 1);
  if (ref === 0) node.store.removeMissing(session.db, block, starts[1], lengths[1]);
  else node.store.remove(ref);
  changed(session, request, 1);
  if (ref !== 0) notify(session, request, 1, 'del');
  const token = node.leases.table.askToWrite(
    node.leases.clientOf(session),
    session.db,
    block,
    starts[1],
    lengths[1],
    options.leaseMs,
    node.clock.monotonicMs(),
  );
  if (token === undefined) node.stats.leaseOverflows++;
  else node.stats.leaseGrants++;
  replyLoad(session.out, token, token === undefined ? 0 : options.leaseMs);
}

/**
 * An answer that may be stale ends with its maximum staleness. A hit or an error ends with its tags if a loader reads it.
 * So does a hit that may enter a near cache, if the client has asked for them.
 * `isOfCopy` is true if the client was told that writes of the key wait for replicas.
 */
function replyAnswer(
  session: CommandSession,
  answer: LeaseAnswer | undefined,
  { isOfCopy, isNested }: typeof options,
): undefined {
  if (answer === undefined) return fail(session, errors.wrongType);
  const { out } = session;
  const staleMs = session.node.gate?.possibleStalenessMs(isOfCopy && answer.status === 'hit');
  if (staleMs !== undefined) {
    replyStatus(session, answer, 1);
    out.integer(staleMs);
  } else if (
    answer.status === 'hit' &&
    (isNested || (session.listsTags && session.node.tracking.readerOf(session) !== undefined))
  ) {
    replyStatus(session, answer, 2);
    out.nil();
    replyTags(session, answer.ref);
  } else if (isNested && answer.errorTags !== undefined) {
    replyStatus(session, answer, 2);
    out.nil();
    out.array(answer.errorTags.length);
    for (const tag of answer.errorTags) out.bulkText(tag);
  } else replyStatus(session, answer, 0);
}

function replyTags(session: CommandSession, ref: Ref): void {
  const tags = session.node.store.tagsOf(ref) ?? [];
  session.out.array(tags.length);
  for (const tag of tags) session.out.bulk(tag, 0, tag.bytes.length);
}

/** `more` is the number of elements that the caller appends. */
function replyStatus(session: CommandSession, answer: LeaseAnswer, more: number): void {
  const { out } = session;
  const { status, ref } = answer;
  if (status === 'load') {
    replyLoad(out, answer.token, answer.leaseMs, more);
    return;
  }
  const hasLease = status === 'wait' || status === 'stale';
  const own = status === 'hit' || status === 'miss' ? 0 : 1;
  out.array(1 + own + (ref === 0 ? 0 : 3) + more);
  out.bulkText(status);
  if (status === 'failed') out.bulkText(answer.error);
  if (ref !== 0) replyEntry(session, answer);
  if (hasLease || answer.isFull) out.integer(Math.ceil(answer.leaseMs));
  else if (status === 'refresh') replyToken(out, answer.token);
}

/** The value, ms until it is stale or since then, and how long it took to load. */
function replyEntry(session: CommandSession, { ref, ms }: LeaseAnswer): void {
  const { out } = session;
  const { store } = session.node;
  if (store.isAbsent(ref)) out.nil();
  else replyValue(out, store, ref);
  // EXPIREAT can set a longer lifetime, but clients read this as a JavaScript number.
  out.integer(Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER));
  out.integer(store.loadMs(ref));
}

function replyLoad(out: ReplyWriter, token: string | undefined, leaseMs: number, more = 0): void {
  out.array(3 + more);
  out.bulkText('load');
  replyToken(out, token);
  out.integer(leaseMs);
}

function replyToken(out: ReplyWriter, token: string | undefined): void {
  if (token === undefined) out.nil();
  else out.bulkText(token);
}

const fillDefaults = {
  expiry: 0,
  freshUntil: 0,
  loadMs: 0,
  isAbsent: false,
  tags: undefined,
  isIfSame: false,
  keeps: false,
};
const fill: Mutable<Omit<Loaded, 'value' | 'at' | 'length'>> & { isIfSame: boolean; keeps: boolean } = {
  ...fillDefaults,
};

function parseFillOptions(session: CommandSession, request: Request): boolean {
  Object.assign(fill, fillDefaults);
  const { now } = session.node.store;
  for (let i = 4; i < request.count; i++) {
    if (request.is(i, 'ABSENT')) {
      fill.isAbsent = true;
      continue;
    }
    if (request.is(i, 'KEEP')) {
      fill.keeps = true;
      continue;
    }
    if (request.is(i, 'IFSAME') && hasWildcardToken(request)) {
      fill.isIfSame = true;
      continue;
    }
    if (request.is(i, 'TAGS') && i + 1 < request.count) {
      const count = integerArgument(session, request, ++i);
      if (count === undefined) return false;
      fill.tags = tagArguments(session, request, i + 1, count);
      if (fill.tags === undefined) return false;
      i += count;
      continue;
    }
    const isPx = request.is(i, 'PX');
    const isFresh = request.is(i, 'FRESH');
    if ((!isPx && !isFresh && !request.is(i, 'LOAD')) || i + 1 === request.count) {
      session.out.error(errors.syntax);
      return false;
    }
    const ms = msArgument(session, request, ++i, isPx || isFresh ? 1 : 0, MAX_MS);
    if (ms === undefined) return false;
    if (isPx) fill.expiry = now + ms;
    else if (isFresh) fill.freshUntil = now + ms;
    else fill.loadMs = ms;
  }
  return true;
}

/**
 * Returns what `LEASE.FILL ... IFSAME` stores, or undefined unless the key has a fresh entry with the same value and tags.
 * That entry may come from a later write of another client, so the command must not let it live any longer.
 */
function ifSame(session: CommandSession, request: Request, loaded: Loaded): Loaded | undefined {
  const { store } = session.node;
  const ref = locateKey(session, request, 1);
  if (ref === 0 || store.isStale(ref) || store.isAbsent(ref) !== loaded.isAbsent) return undefined;
  if (isCollection(session, ref) || !store.hasValue(ref, loaded.value, loaded.at, loaded.length))
    return undefined;
  const storedTags = new Set<string>();
  store.visitTags(ref, (block, at, length) => storedTags.add(byteString(block, at, length)));
  const tags = new Set(loaded.tags?.map((tag) => byteString(tag, 0, tag.bytes.length)));
  if (tags.size !== storedTags.size || [...tags].some((tag) => !storedTags.has(tag))) return undefined;
  return {
    ...loaded,
    expiry: earlier(loaded.expiry, store.expiry(ref)),
    freshUntil: earlier(loaded.freshUntil, store.freshUntil(ref)),
  };
}

/** Returns the earlier of two times, of which 0 means never. */
function earlier(a: number, b: number): number {
  return a === 0 || b === 0 ? a || b : Math.min(a, b);
}

export function msArgument(
  session: CommandSession,
  request: Request,
  i: number,
  min: number,
  max: number,
): number | undefined {
  const ms = integerArgument(session, request, i);
  if (ms === undefined || (ms >= min && ms <= max)) return ms;
  return fail(session, `ERR ${request.text(i)} ms is out of range: it must be from ${min} to ${max}`);
}

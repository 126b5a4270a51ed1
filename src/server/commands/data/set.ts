/** SET and its older forms, and GETEX, which has the same options. */
import type { CommandName, Request } from '../../../resp/index.js';
import type { Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { expiryArgument, TimeUnit } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { setExpiry } from './expiry.js';
import {
  changed,
  changedLifetimes,
  findKey,
  findString,
  notify,
  putValue,
  readString,
  refuse,
  replyValue,
  valueEquals,
} from './values.js';

export const setHandlers = {
  set(session, request) {
    if (request.count > 3) setWithOptions(session, request);
    else if (putValue(session, request, 1, 2, 0)) session.out.ok();
    else refuse(session, request, 1);
  },

  setnx(session, request) {
    if (findKey(session, request, 1) !== 0) session.out.integer(0);
    else if (putValue(session, request, 1, 2, 0)) session.out.integer(1);
    else refuse(session, request, 1);
  },

  setex: (session, request) => setWithLifetime(session, request, TimeUnit.SECONDS, 'setex'),
  psetex: (session, request) => setWithLifetime(session, request, TimeUnit.MILLISECONDS, 'psetex'),

  getset(session, request) {
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    const mark = session.out.length;
    replyOldValue(session, ref);
    putUnder(session, request, mark, 0);
  },

  getex(session, request) {
    if (!parseOptions(request, 2, GETEX_OPTIONS)) return session.out.error(errors.syntax);
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    if (ref === 0) return session.out.nil();
    if (options.lifetimeAt === 0 && (options.flags & PERSIST) === 0) return replyOldValue(session, ref);
    const expiry = options.lifetimeAt === 0 ? 0 : optionLifetime(session, request, 'getex');
    if (expiry !== undefined) getAndSetExpiry(session, request, ref, expiry);
  },
} satisfies Partial<Record<CommandName, Handler>>;

const NX = 1;
const XX = 2;
const IFEQ = 4;
const GET = 8;
const KEEPTTL = 16;
const PERSIST = 32;
const EX = 64;
const PX = 128;
const EXAT = 256;
const PXAT = 512;

const CONDITIONS = NX | XX | IFEQ;
const LIFETIMES = EX | PX | EXAT | PXAT;
const SET_OPTIONS = CONDITIONS | GET | KEEPTTL | LIFETIMES;
const GETEX_OPTIONS = PERSIST | LIFETIMES;

/** The options of the current command. */
const options = { flags: 0, lifetimeAt: 0, comparisonAt: 0 };

/** Returns false if an option is unknown, not allowed, or contradicts another. */
function parseOptions(request: Request, from: number, allowed: number): boolean {
  options.flags = 0;
  options.lifetimeAt = 0;
  options.comparisonAt = 0;
  for (let i = from; i < request.count; i++) {
    const option = optionAt(request, i) & allowed;
    // The same option may be repeated, except IFEQ.
    const others = excludedBy(option) & ~(option === IFEQ ? 0 : option);
    if (option === 0 || (options.flags & others) !== 0) return false;
    options.flags |= option;
    if ((option & (LIFETIMES | IFEQ)) === 0) continue;
    if (++i === request.count) return false;
    if (option === IFEQ) options.comparisonAt = i;
    else options.lifetimeAt = i;
  }
  return true;
}

function excludedBy(option: number): number {
  if ((option & CONDITIONS) !== 0) return CONDITIONS;
  return option === GET ? 0 : KEEPTTL | PERSIST | LIFETIMES;
}

function optionAt(request: Request, i: number): number {
  if (request.is(i, 'EX')) return EX;
  if (request.is(i, 'PX')) return PX;
  if (request.is(i, 'NX')) return NX;
  if (request.is(i, 'XX')) return XX;
  if (request.is(i, 'GET')) return GET;
  if (request.is(i, 'KEEPTTL')) return KEEPTTL;
  if (request.is(i, 'EXAT')) return EXAT;
  if (request.is(i, 'PXAT')) return PXAT;
  if (request.is(i, 'IFEQ')) return IFEQ;
  return request.is(i, 'PERSIST') ? PERSIST : 0;
}

function optionLifetime(session: CommandSession, request: Request, command: string): number | undefined {
  const unit = (options.flags & (EX | EXAT)) !== 0 ? TimeUnit.SECONDS : TimeUnit.MILLISECONDS;
  const base = (options.flags & (EX | PX)) !== 0 ? session.node.store.now : 0;
  return expiryArgument(session, request, options.lifetimeAt, unit, base, command, base);
}

function setWithOptions(session: CommandSession, request: Request): undefined {
  if (!parseOptions(request, 3, SET_OPTIONS)) return fail(session, errors.syntax);
  const flags = options.flags;
  let expiry = 0;
  if (options.lifetimeAt !== 0) {
    const lifetime = optionLifetime(session, request, 'set');
    if (lifetime === undefined) return;
    expiry = lifetime;
  }
  if ((flags & ~LIFETIMES) === 0) {
    putWithLifetime(session, request, 2, expiry);
    return;
  }
  const out = session.out;
  const mark = out.length;
  const replyOld = (flags & GET) !== 0;
  const ref = findOldEntry(session, request);
  if (ref === undefined) return;
  if (replyOld) replyOldValue(session, ref);
  if (!conditionHolds(session, request, ref)) {
    if (!replyOld) out.nil();
    return;
  }
  if (!putUnder(session, request, mark, expiry, (flags & KEEPTTL) === 0 ? 0 : ref)) return;
  if (!replyOld) out.ok();
  if (options.lifetimeAt !== 0) notify(session, request, 1, 'expire');
}

/** SET replaces a key of any type, unless an option needs the old value. Returns undefined after an error reply. */
function findOldEntry(session: CommandSession, request: Request): Ref | undefined {
  if ((options.flags & GET) !== 0) return readString(session, request, 1);
  return (options.flags & IFEQ) === 0 ? findKey(session, request, 1) : findString(session, request, 1);
}

function conditionHolds(session: CommandSession, request: Request, ref: Ref): boolean {
  const flags = options.flags;
  if ((flags & CONDITIONS) === 0) return true;
  if ((flags & NX) !== 0) return ref === 0;
  if (ref === 0 || (flags & XX) !== 0) return ref !== 0;
  const at = options.comparisonAt;
  return valueEquals(session.node.store, ref, request.block, request.starts[at], request.lengths[at]);
}

function setWithLifetime(session: CommandSession, request: Request, unit: TimeUnit, command: string): void {
  const { now } = session.node.store;
  const expiry = expiryArgument(session, request, 2, unit, now, command, now);
  if (expiry === undefined) return;
  putWithLifetime(session, request, 3, expiry);
}

function putWithLifetime(
  session: CommandSession,
  request: Request,
  valueAt: number,
  expiry: number,
): undefined {
  if (!putValue(session, request, 1, valueAt, expiry)) return refuse(session, request, 1);
  notify(session, request, 1, 'expire');
  session.out.ok();
}

/**
 * The old value may already be in the reply, from `mark` on. An error replaces it.
 *
 * @param kept The entry whose lifetime the new value inherits, or 0 if it gets `expiry`.
 */
function putUnder(
  session: CommandSession,
  request: Request,
  mark: number,
  expiry: number,
  kept: Ref = 0,
): boolean {
  const isStored =
    kept === 0 ? putValue(session, request, 1, 2, expiry) : putInPlaceOf(session, request, kept);
  if (isStored) return true;
  session.out.truncate(mark);
  refuse(session, request, 1);
  return false;
}

function replyOldValue(session: CommandSession, ref: Ref): void {
  const store = session.node.store;
  if (ref === 0) session.out.nil();
  else replyValue(session.out, store, ref);
}

function getAndSetExpiry(session: CommandSession, request: Request, ref: Ref, expiry: number): void {
  const { store } = session.node;
  const mark = session.out.length;
  replyOldValue(session, ref);
  const isOver = expiry !== 0 && expiry <= store.now;
  if (isOver) store.remove(ref);
  else if (expiry === 0 && store.expiry(ref) === 0) return;
  else if (!setExpiry(session, ref, expiry)) {
    session.out.truncate(mark);
    refuse(session, request, 1);
    return;
  }
  changedLifetimes(session, request, 1);
  notify(session, request, 1, isOver ? 'del' : expiry === 0 ? 'persist' : 'expire');
}

/** Implements KEEPTTL. It also keeps the tags and the time at which the value becomes stale, which limit its life too. */
function putInPlaceOf(session: CommandSession, request: Request, ref: Ref): boolean {
  const { store } = session.node;
  const [expiry, freshUntil, tags] = [store.expiry(ref), store.freshUntil(ref), store.tagsOf(ref)];
  if (freshUntil === 0 && tags === undefined) return putValue(session, request, 1, 2, expiry);
  const { block, starts, lengths } = request;
  const value = { value: block, at: starts[2], length: lengths[2], isAbsent: false };
  const entry = { ...value, expiry, freshUntil, loadMs: 0, tags };
  if (store.setLoaded(session.db, block, starts[1], lengths[1], entry) === 0) return false;
  changed(session, request, 1);
  notify(session, request, 1, 'set');
  return true;
}

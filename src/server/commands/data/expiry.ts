/** EXPIRE and related commands. */
import type { CommandName, Request } from '../../../resp/index.js';
import type { Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { expiryArgument, TimeUnit } from '../arguments.js';
import { errors, fail, unsupportedOption } from '../errors.js';
import { changedLifetimes, deletedMissing, findKey, inspectKey, notify, refuse } from './values.js';

export const lifetimeHandlers = {
  expire: (session, request) => expire(session, request, TimeUnit.SECONDS, session.node.store.now, 'expire'),

  pexpire(session, request) {
    expire(session, request, TimeUnit.MILLISECONDS, session.node.store.now, 'pexpire');
  },

  expireat: (session, request) => expire(session, request, TimeUnit.SECONDS, 0, 'expireat'),
  pexpireat: (session, request) => expire(session, request, TimeUnit.MILLISECONDS, 0, 'pexpireat'),
  ttl: (session, request) => replyLifetime(session, request, TimeUnit.SECONDS, session.node.store.now),
  pttl: (session, request) => replyLifetime(session, request, TimeUnit.MILLISECONDS, session.node.store.now),
  expiretime: (session, request) => replyLifetime(session, request, TimeUnit.SECONDS, 0),
  pexpiretime: (session, request) => replyLifetime(session, request, TimeUnit.MILLISECONDS, 0),

  persist(session, request) {
    const { out, node } = session;
    const ref = findKey(session, request, 1);
    if (ref === 0 || node.store.expiry(ref) === 0) return out.integer(0);
    if (!setExpiry(session, ref, 0)) return refuse(session, request, 1);
    changedLifetimes(session, request, 1);
    notify(session, request, 1, 'persist');
    out.integer(1);
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** Changes the expiry of an entry, and keeps its tags for that long. Returns false if there is no room. */
export function setExpiry(session: CommandSession, ref: Ref, expiry: number): boolean {
  const { store, leases } = session.node;
  const tags = store.tagsOf(ref);
  if (store.setExpiry(ref, expiry) === 0) return false;
  if (tags !== undefined) leases.table.keepTags(session.db, tags, expiry);
  return true;
}

const NX = 1;
const XX = 2;
const GT = 4;
const LT = 8;

function expire(
  session: CommandSession,
  request: Request,
  unit: TimeUnit,
  base: number,
  command: string,
): undefined {
  const { out, node } = session;
  const { store } = node;
  const conditions = parseConditions(request);
  if (typeof conditions === 'string') return fail(session, conditions);
  const expiry = expiryArgument(session, request, 2, unit, base, command);
  if (expiry === undefined) return;
  const ref = findKey(session, request, 1);
  const isOver = expiry <= store.now;
  // A time in the past deletes the key.
  if (ref === 0 && isOver) deletedMissing(session, request, 1);
  if (ref === 0 || !conditionsHold(conditions, store.expiry(ref), expiry)) {
    out.integer(0);
    return;
  }
  if (isOver) store.remove(ref);
  else if (!setExpiry(session, ref, expiry)) return refuse(session, request, 1);
  changedLifetimes(session, request, 1);
  notify(session, request, 1, isOver ? 'del' : 'expire');
  out.integer(1);
}

function parseConditions(request: Request): number | string {
  let conditions = 0;
  for (let i = 3; i < request.count; i++) {
    const condition = conditionAt(request, i);
    if (condition === 0) return unsupportedOption(request.text(i));
    conditions |= condition;
  }
  if ((conditions & NX) !== 0 && conditions !== NX) return errors.expireNxAndOthers;
  return (conditions & (GT | LT)) === (GT | LT) ? errors.expireGtAndLt : conditions;
}

function conditionAt(request: Request, i: number): number {
  if (request.is(i, 'NX')) return NX;
  if (request.is(i, 'XX')) return XX;
  if (request.is(i, 'GT')) return GT;
  return request.is(i, 'LT') ? LT : 0;
}

/** No expiry counts as the latest. */
function conditionsHold(conditions: number, old: number, fresh: number): boolean {
  if ((conditions & NX) !== 0 && old !== 0) return false;
  if ((conditions & XX) !== 0 && old === 0) return false;
  if ((conditions & GT) !== 0 && (old === 0 || fresh <= old)) return false;
  return (conditions & LT) === 0 || old === 0 || fresh < old;
}

function replyLifetime(session: CommandSession, request: Request, unit: TimeUnit, base: number): void {
  const { out, node } = session;
  const ref = inspectKey(session, request, 1);
  const expiry = ref === 0 ? 0 : node.store.expiry(ref);
  const ms = Math.max(0, expiry - base);
  // Seconds are rounded to the nearest.
  const time = unit === TimeUnit.SECONDS ? Math.floor((ms + 500) / 1000) : ms;
  if (expiry === 0) out.integer(ref === 0 ? -2 : -1);
  else if (Number.isSafeInteger(time)) out.integer(time);
  else out.bigInteger(BigInt(time));
}

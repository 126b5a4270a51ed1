/**
 * HOTKEYS of Redis 8.6 and of Valkey 9.2, which have GET and RESET in common.
 *
 *   no session                 GET: Valkey's list of what is always counted   RESET: begins to count anew
 *   HOTKEYS START, until RESET GET: Redis' measurement                        RESET: ends the session, once it is stopped
 */
import { SLOT_COUNT } from '../../../base/index.js';
import type { Request, SubcommandName } from '../../../resp/index.js';
import type { User } from '../../acl/user.js';
import { type ReplyValue, reply } from '../../connection/reply.js';
import type { CommandNode, CommandSession, Handler } from '../../dispatch/command-node.js';
import type { KeyDemand } from '../../keyspace/hot-key-sampler.js';
import type { HotKeySession, HotKeySessionOptions } from '../../keyspace/hot-key-session.js';
import { errors, fail } from '../errors.js';

/** A list is shortened only after the keys that the user may not see have been removed. */
const ALL = Number.POSITIVE_INFINITY;
const MAX_TOP = 1000;
const MAX_COUNT = 64;
const MAX_DURATION_SECONDS = 1_000_000;
const MAX_INT32 = 2 ** 31 - 1;

export const hotKeyHandlers = {
  'hotkeys|get'({ out, node, user }) {
    const { session, topK } = node.hotKeys;
    if (session !== undefined) return reply(out, [sessionFields(node, session, user)]);
    const rates = visible(user, node.hotKeys.top(ALL, 'operations')).slice(0, topK);
    reply(
      out,
      rates.map(({ key, db, reads, writes }) => ({ key, db, qps: Math.round(reads + writes) })),
    );
  },

  'hotkeys|reset'({ out, node }) {
    const { hotKeys } = node;
    if (hotKeys.session?.isActive === true)
      return out.error('ERR hotkey tracking session in progress, stop tracking first');
    if (hotKeys.session === undefined) hotKeys.forget();
    hotKeys.session = undefined;
    out.ok();
  },

  'hotkeys|start'(session, request) {
    const { hotKeys } = session.node;
    if (hotKeys.session?.isActive === true)
      return session.out.error('ERR hotkey tracking session already in progress');
    const options = sessionOptions(session, request);
    if (options === undefined) return;
    hotKeys.startSession(options);
    session.out.ok();
  },

  'hotkeys|stop'({ out, node }) {
    if (node.hotKeys.session?.isActive !== true) return out.nil();
    node.hotKeys.session.stop();
    node.refreshMeasuring();
    out.ok();
  },

  /** HOTKEYS TOP [BYTES] [COUNT count] */
  'hotkeys|top'(session, request) {
    const { out, node } = session;
    let by: 'operations' | 'bytes' = 'operations';
    let count: number | undefined = 20;
    for (let i = 2; i < request.count; i++) {
      if (request.is(i, 'BYTES')) by = 'bytes';
      else if (request.is(i, 'COUNT') && i + 1 < request.count)
        count = ranged(session, request, ++i, 1, MAX_TOP, `COUNT must be between 1 and ${MAX_TOP}`);
      else return out.error(errors.syntax);
      if (count === undefined) return;
    }
    reply(
      out,
      visible(session.user, node.hotKeys.topWithNearHits(ALL, by)).slice(0, count).map(demandFields),
    );
  },
} satisfies Partial<Record<SubcommandName<'hotkeys'>, Handler>>;

function visible<T extends { readonly key: string }>(user: User, keys: readonly T[]): T[] {
  return keys.filter(({ key }) => user.maySee(key));
}

function demandFields({ key, db, reads, writes, bytes, nearHits, isHot }: KeyDemand): ReplyValue {
  return {
    key,
    db,
    reads: Math.round(reads),
    writes: Math.round(writes),
    bytes: Math.round(bytes),
    'near-hits': Math.round(nearHits),
    'is-hot': isHot ? 1 : 0,
  };
}

function sessionFields(node: CommandNode, session: HotKeySession, user: User): ReplyValue {
  const { options, all, selected, sampled } = session;
  const { slots, sampleRatio, measuresCpu, measuresNet } = options;
  const isSampled = slots !== undefined && sampleRatio > 1;
  const top = (by: 'time' | 'bytes'): ReplyValue => session.top(by, (key) => user.maySee(key)).flat();
  const us = ({ us }: typeof all): number => Math.round(us);
  return {
    'tracking-active': session.isActive ? 1 : 0,
    'sample-ratio': sampleRatio,
    'selected-slots': slots === undefined ? ownSlots(node) : rangesOf(slots),
    ...(isSampled && { 'sampled-commands-selected-slots-us': us(sampled) }),
    ...(slots && { 'all-commands-selected-slots-us': us(selected) }),
    'all-commands-all-slots-us': us(all),
    ...(isSampled && { 'net-bytes-sampled-commands-selected-slots': sampled.bytes }),
    ...(slots && { 'net-bytes-all-commands-selected-slots': selected.bytes }),
    'net-bytes-all-commands-all-slots': all.bytes,
    'collection-start-time-unix-ms': session.startedWallMs,
    'collection-duration-ms': session.durationMs,
    ...(measuresCpu && {
      'total-cpu-time-user-ms': Math.floor(session.cpu.user / 1000),
      'total-cpu-time-sys-ms': Math.floor(session.cpu.system / 1000),
    }),
    ...(measuresNet && { 'total-net-bytes': sampled.bytes * sampleRatio }),
    ...(measuresCpu && { 'by-cpu-time-us': top('time') }),
    ...(measuresNet && { 'by-net-bytes': top('bytes') }),
  };
}

/** One number for a single slot, else the first and the last. */
type SlotRange = readonly number[];

function ownSlots({ gate }: CommandNode): readonly SlotRange[] {
  if (gate === undefined) return [[0, SLOT_COUNT - 1]];
  const ranges = gate.view?.own?.ranges ?? [];
  return ranges.map(([first, last]) => (first === last ? [first] : [first, last]));
}

function rangesOf(slots: readonly number[]): readonly SlotRange[] {
  const ranges: number[][] = [];
  for (const slot of slots) {
    const range = ranges.at(-1);
    if (range?.at(-1) === slot - 1) range[1] = slot;
    else ranges.push([slot]);
  }
  return ranges;
}

/** METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot [slot ...]] */
function sessionOptions(session: CommandSession, request: Request): HotKeySessionOptions | undefined {
  if (request.count < 4 || !request.is(2, 'METRICS'))
    return fail(session, 'ERR METRICS parameter is required');
  const metrics = ranged(session, request, 3, 1, 2, 'METRICS count must be > 0 and <= 2');
  if (metrics === undefined) return undefined;
  if (request.count < 4 + metrics)
    return fail(session, 'ERR METRICS count does not match number of metric types provided');
  const has = { CPU: false, NET: false };
  // Unknown metrics are left to later versions.
  for (let i = 4; i < 4 + metrics; i++) {
    const name = (['CPU', 'NET'] as const).find((word) => request.is(i, word));
    if (name === undefined) continue;
    if (has[name]) return fail(session, `ERR METRICS ${name} defined more than once!`);
    has[name] = true;
  }
  if (!has.CPU && !has.NET) return fail(session, 'ERR METRICS no valid metrics passed. Supported: CPU|NET');
  let count: number | undefined = 10;
  let seconds: number | undefined = 0;
  let sampleRatio: number | undefined = 1;
  let slots: readonly number[] | undefined;
  for (let i = 4 + metrics; i < request.count; i += 2) {
    if (i + 1 === request.count) return fail(session, errors.syntax);
    if (request.is(i, 'COUNT'))
      count = ranged(session, request, i + 1, 1, MAX_COUNT, `COUNT must be between 1 and ${MAX_COUNT}`);
    else if (request.is(i, 'DURATION'))
      seconds = ranged(
        session,
        request,
        i + 1,
        0,
        MAX_DURATION_SECONDS,
        `DURATION must be between 0 and ${MAX_DURATION_SECONDS}`,
      );
    else if (request.is(i, 'SAMPLE'))
      sampleRatio = ranged(session, request, i + 1, 1, MAX_INT32, 'SAMPLE ratio must be positive');
    else if (request.is(i, 'SLOTS')) {
      if (slots !== undefined) return fail(session, 'ERR SLOTS parameter already specified');
      slots = slotArguments(session, request, i + 1);
      if (slots === undefined) return undefined;
      i += slots.length;
    } else return fail(session, errors.syntax);
    if (count === undefined || seconds === undefined || sampleRatio === undefined) return undefined;
  }
  const durationMs = 1000 * seconds;
  return { measuresCpu: has.CPU, measuresNet: has.NET, count, durationMs, sampleRatio, slots };
}

/** Reads the number of slots, then the slots. Returns them in order. */
function slotArguments(session: CommandSession, request: Request, i: number): readonly number[] | undefined {
  const { gate } = session.node;
  if (gate === undefined) return fail(session, 'ERR SLOTS parameter cannot be used in non-cluster mode');
  const count = ranged(session, request, i, 1, SLOT_COUNT, `SLOTS count must be between 1 and ${SLOT_COUNT}`);
  if (count === undefined) return undefined;
  if (i + count >= request.count) return fail(session, 'ERR not enough slot numbers provided');
  const slots = new Set<number>();
  const own = gate.view?.own?.ranges ?? [];
  for (let at = i + 1; at <= i + count; at++) {
    const slot = ranged(session, request, at, 0, SLOT_COUNT - 1, 'Invalid or out of range slot');
    if (slot === undefined) return undefined;
    if (!own.some(([first, last]) => first <= slot && slot <= last))
      return fail(session, `ERR slot ${slot} not handled by this node`);
    slots.add(slot);
  }
  if (slots.size < count) return fail(session, 'ERR duplicate slot number');
  return [...slots].sort((a, b) => a - b);
}

function ranged(
  session: CommandSession,
  request: Request,
  i: number,
  min: number,
  max: number,
  problem: string,
): number | undefined {
  const value = request.integer(i);
  return value !== undefined && value >= min && value <= max ? value : fail(session, `ERR ${problem}`);
}

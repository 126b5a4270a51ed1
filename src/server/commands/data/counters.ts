/** LEASE.INCR, the counter of the client library (docs/reference/protocol.md). Its rules are in store/counters.ts. */
import { Block, copyBytes } from '../../../base/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import { type Increment, incrementCounter, MAX_KEY_BYTES } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { integerArgument } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { MAX_MS, msArgument } from './leases.js';
import { tagArguments } from './tags.js';
import { changed, isCollection, locateKey, notify, refuse } from './values.js';

export const counterHandlers = {
  /** LEASE.INCR key increment [XX] [PX ms] [ENCODED] [DECODED value integer] [TAGS count tag [tag ...]] */
  'lease.incr'(session, request) {
    const increment = parseIncrement(session, request);
    if (increment === undefined) return;
    const { node, out, db } = session;
    const { block, starts, lengths } = request;
    if (lengths[1] > MAX_KEY_BYTES) return out.error(errors.keyTooLong);
    const ref = locateKey(session, request, 1);
    if (isCollection(session, ref)) return out.error(errors.wrongType);
    const sum = incrementCounter(node.store, node.leases.table, db, block, starts[1], lengths[1], increment);
    if (sum === 'missing') return out.nil();
    if (sum === 'not an integer') return out.error(errors.notInteger);
    if (sum === 'too large') return refuse(session, request, 1);
    changed(session, request, 1);
    if (ref === 0) notify(session, request, 1, 'new');
    notify(session, request, 1, 'incrby');
    out.integer(sum);
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** Undefined after an error reply. */
function parseIncrement(session: CommandSession, request: Request): Increment | undefined {
  const by = request.integer(2);
  if (by === undefined) return fail(session, errors.notInteger);
  let expiry = 0;
  let isEncoded = false;
  let mustExist = false;
  let decoded: Increment['decoded'];
  let tags: Block[] | undefined;
  for (let i = 3; i < request.count; i++) {
    const left = request.count - i - 1;
    if (request.is(i, 'ENCODED')) isEncoded = true;
    else if (request.is(i, 'XX')) mustExist = true;
    else if (request.is(i, 'PX') && left >= 1) {
      const ms = msArgument(session, request, ++i, 1, MAX_MS);
      if (ms === undefined) return undefined;
      expiry = session.node.store.now + ms;
    } else if (request.is(i, 'DECODED') && left >= 2) {
      const data = Block.ofLength(request.lengths[++i]);
      copyBytes(data, 0, request.block, request.starts[i], request.lengths[i]);
      const value = integerArgument(session, request, ++i);
      if (value === undefined) return undefined;
      decoded = { data, value };
    } else if (request.is(i, 'TAGS') && left >= 1) {
      const count = integerArgument(session, request, ++i);
      if (count === undefined) return undefined;
      tags = tagArguments(session, request, i + 1, count);
      if (tags === undefined) return undefined;
      i += count;
    } else return fail(session, errors.syntax);
  }
  return { by, expiry, tags, isEncoded, decoded, mustExist };
}

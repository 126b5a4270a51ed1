/** Commands for clients with a near cache: docs/reference/protocol.md. */
import { READ_LEASE_MS } from '../../../base/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { integerArgument } from '../arguments.js';
import { msArgument } from '../data/leases.js';
import { findKey } from '../data/values.js';
import { errors, fail } from '../errors.js';

const NOT_TRACKING =
  'ERR LEASE.PUSHES with a number needs RESP3 and CLIENT TRACKING ON, without BCAST and REDIRECT';
/** No client has this many hits between two heartbeats. The limit keeps one wrong report from ruining the counter. */
const MAX_REPORTED_HITS = 2 ** 30;

export const nearCacheHandlers = {
  /** LEASE.PUSHES [<read [milliseconds] | NOLEASE> [key near-hits ...]] */
  'lease.pushes'(session, request) {
    const { out, node, invalidations } = session;
    // Without the write lease, or once this node has stopped, another node may change what was read here.
    const isCurrent = node.gate?.member.holdsLease() !== false && !node.sessions.lingers;
    const hasLength = request.count > 1 && request.count % 2 !== 0;
    if (request.count === 1 || request.is(1, 'NOLEASE')) {
      if (hasLength) return out.error(errors.syntax);
      if (!addNearHits(session, request, 2)) return;
      return isCurrent ? out.integer(invalidations) : out.nil();
    }
    const read = pushesArgument(session, request);
    if (read === undefined) return;
    if (!hasLength) {
      if (!addNearHits(session, request, 2)) return;
      const isGranted = node.tracking.confirm(session, read, undefined, isCurrent) > 0;
      return isGranted ? out.integer(invalidations) : out.nil();
    }
    const wantedMs = msArgument(session, request, 2, 0, READ_LEASE_MS);
    if (wantedMs === undefined || !addNearHits(session, request, 3)) return;
    const leaseMs = node.tracking.confirm(session, read, wantedMs, isCurrent);
    if (!isCurrent) return out.nil();
    out.array(2);
    out.integer(invalidations);
    out.integer(leaseMs);
  },

  'lease.acks'(session, request) {
    const { out, protocol } = session;
    if (!request.is(1, 'PUSH')) return out.error(errors.syntax);
    if (protocol !== 3) return out.error('ERR LEASE.ACKS PUSH needs RESP3: send HELLO 3 first');
    session.pushedAcks ??= { last: 0, waiting: 0 };
    out.ok();
  },

  'lease.tags'(session, request) {
    if (!request.is(1, 'ON')) return session.out.error(errors.syntax);
    session.listsTags = true;
    session.out.ok();
  },
} satisfies Partial<Record<CommandName, Handler>>;

function pushesArgument(session: CommandSession, request: Request): number | undefined {
  const { protocol, tracking, invalidations } = session;
  const read = integerArgument(session, request, 1);
  if (read === undefined) return undefined;
  if (protocol !== 3 || tracking === undefined || tracking.broadcast || tracking.redirect !== 0)
    return fail(session, NOT_TRACKING);
  if (read >= 0 && read <= invalidations) return read;
  return fail(
    session,
    `ERR this connection was sent ${invalidations} invalidations, and cannot have read ${read}`,
  );
}

/** A negative number stands for hits that the client has not counted by key. Returns false after an error. */
function addNearHits(session: CommandSession, request: Request, first: number): boolean {
  for (let i = first; i < request.count; i += 2) {
    const hits = integerArgument(session, request, i + 1);
    if (hits === undefined) return false;
    const count = Math.min(Math.abs(hits), MAX_REPORTED_HITS);
    session.node.stats.nearCacheHits += count;
    const key = request.text(i);
    // An error would cost the client its read lease, so a key that its user has just lost is skipped instead.
    if (hits < 0 || !session.user.maySee(key)) continue;
    // The lookup marks the key and its tags as used, so that they are not evicted while near caches serve them.
    findKey(session, request, i);
    if (hits > 0) session.node.hotKeys.addNearHits(session.db, key, count);
  }
  return true;
}

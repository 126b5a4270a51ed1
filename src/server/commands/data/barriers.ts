/** The commands of barriers (docs/reference/protocol.md). The barriers themselves are in store/barriers.ts. */
import { byteString } from '../../../base/index.js';
import type { CommandName } from '../../../resp/index.js';
import { MAX_BARRIER_PREFIX_LENGTH } from '../../../store/index.js';
import type { Handler } from '../../dispatch/command-node.js';
import { integerArgument } from '../arguments.js';
import { MAX_LEASE_MS, msArgument } from './leases.js';

const MAX_ID_BYTES = 64;

export const barrierHandlers = {
  /** LEASE.BARRIER prefix id milliseconds */
  'lease.barrier'(session, request) {
    const { node, out } = session;
    const { block, starts, lengths } = request;
    if (lengths[2] > MAX_ID_BYTES)
      return out.error(`ERR the id of a barrier has ${lengths[2]} bytes, but the limit is ${MAX_ID_BYTES}`);
    const ms = msArgument(session, request, 3, 0, MAX_LEASE_MS);
    if (ms === undefined) return;
    const { barriers } = node.leases.table;
    const prefix = byteString(block, starts[1], Math.min(lengths[1], MAX_BARRIER_PREFIX_LENGTH));
    const wasUp = barriers.set(session.db, prefix, request.text(2), ms, node.clock.monotonicMs());
    // Without the write lease, another node may already serve the keys.
    const isInCharge = node.gate?.member.holdsLease() !== false;
    out.array(2);
    out.integer(wasUp && isInCharge ? 1 : 0);
    out.integer(barriers.hasLoaders ? 1 : 0);
    session.node.gate?.subscribers.raisedBarrier(session);
  },

  /** LEASE.BARRIERAGE key length */
  'lease.barrierage'(session, request) {
    const { node, out } = session;
    const { block, starts, lengths } = request;
    const length = integerArgument(session, request, 2);
    if (length === undefined) return;
    if (length < 0 || length > lengths[1])
      return out.error(`ERR the length ${length} is out of range: it must be from 0 to ${lengths[1]}`);
    const prefix = byteString(block, starts[1], Math.min(length, MAX_BARRIER_PREFIX_LENGTH));
    const ageMs = node.leases.table.barriers.oldestAgeMs(session.db, prefix, node.clock.monotonicMs());
    if (ageMs === undefined) out.nil();
    else out.integer(ageMs);
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** The commands of marks (docs/reference/protocol.md). The marks themselves are in store/key-marks.ts. */
import type { CommandName } from '../../../resp/index.js';
import type { Handler } from '../../dispatch/command-node.js';
import { integerArgument } from '../arguments.js';
import { errors } from '../errors.js';
import { msArgument } from './leases.js';

/** Ten years. The table counts seconds in 32 bits. */
const MAX_MARK_MS = 10 * 365 * 86_400_000;
const MAX_PREFIX_BYTES = 1_024;

export const markHandlers = {
  /** LEASE.MARK key milliseconds */
  'lease.mark'(session, request) {
    const { store, leases, clock } = session.node;
    const ms = msArgument(session, request, 2, 1, MAX_MARK_MS);
    if (ms === undefined) return;
    const hash = store.hashOf(0, request.block, request.starts[1], request.lengths[1]);
    leases.table.marks.mark(hash, ms, clock.monotonicMs(), store.maxBytes);
    session.out.ok();
  },

  /** LEASE.MARKS prefix [RING] */
  'lease.marks'(session, request) {
    const { out, protocol, db } = session;
    const isOfRing = request.count === 3 && request.is(2, 'RING');
    if (request.count > 2 && !isOfRing) return out.error(errors.syntax);
    if (protocol !== 3) return out.error('ERR LEASE.MARKS needs RESP3: send HELLO 3 first');
    session.markReports = { cache: `${db} ${request.text(1).slice(0, MAX_PREFIX_BYTES)}`, isOfRing };
    out.ok();
  },

  /** LEASE.MARKSRESET era */
  'lease.marksreset'(session, request) {
    const { node, out, markReports } = session;
    const era = integerArgument(session, request, 1);
    if (era === undefined) return;
    if (markReports === undefined) return out.error('ERR LEASE.MARKSRESET needs LEASE.MARKS first');
    node.leases.table.marks.noteReset(markReports.cache, era);
    out.ok();
  },
} satisfies Partial<Record<CommandName, Handler>>;

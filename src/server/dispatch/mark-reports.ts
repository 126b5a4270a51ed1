/** After LEASE.MARKS, a push precedes the reply to each write of a key that may have a mark (store/key-marks.ts). */
import type { Request } from '../../resp/index.js';
import type { CommandSession } from './command-node.js';

/** Call this just before the write, and outside of its reply, which an error may replace. */
export function reportMark(
  { node, out, markReports, protocol, inExec }: CommandSession,
  request: Request,
): void {
  if (markReports === undefined || protocol !== 3 || inExec) return;
  const { block, starts, lengths } = request;
  const { marks } = node.leases.table;
  const mayLack = marks.mayLack(markReports.cache, markReports.isOfRing);
  if (
    !mayLack &&
    (marks.isEmpty ||
      !marks.isMarked(node.store.hashOf(0, block, starts[1], lengths[1]), node.clock.monotonicMs()))
  )
    return;
  out.push(3);
  out.bulkText('marked');
  out.bulk(block, starts[1], lengths[1]);
  out.integer(mayLack ? marks.era : 0);
}

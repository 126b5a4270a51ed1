import type { CommandName, Request } from '../../../resp/index.js';
import { denialOf } from '../../acl/permissions.js';
import { Trait } from '../../command-facts/command-traits.js';
import { OutputOverflow } from '../../connection/outbox.js';
import { Mode } from '../../connection/session.js';
import type { Command } from '../../dispatch/command.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { discard, executeWithCare } from '../../dispatch/dispatch.js';
import { lacksMemory, OUT_OF_MEMORY_ERROR } from '../../dispatch/out-of-memory.js';
import { Transaction } from '../../dispatch/transaction-queue.js';
import { WorkMeter } from '../../work-meter.js';

export const transactionHandlers = {
  multi(session) {
    if (session.transaction !== undefined) return session.out.error('ERR MULTI calls can not be nested');
    session.transaction = Transaction.begin();
    session.modes |= Mode.TRANSACTION;
    session.out.ok();
  },

  discard(session) {
    if (session.transaction === undefined) return session.out.error('ERR DISCARD without MULTI');
    discard(session);
    session.out.ok();
  },

  exec(session) {
    const { transaction, node } = session;
    if (transaction === undefined) return session.out.error('ERR EXEC without MULTI');
    const needsMemory = transaction.commands.some(({ flags }) => flags & Trait.NEEDS_MEMORY);
    const isRefused = !transaction.broken && needsMemory && lacksMemory(node);
    session.mayExceedMemory = !node.store.staysFull();
    node.store.atomically(() => {
      // This looks the watched keys up, so the transaction does not evict them either.
      const isBroken = node.watches.isBroken(session, node.store);
      discard(session);
      if (transaction.broken)
        session.out.error('EXECABORT Transaction discarded because of previous errors.');
      else if (isRefused)
        session.out.error(`EXECABORT Transaction discarded because of: ${OUT_OF_MEMORY_ERROR}`);
      else if (isBroken) session.out.nilArray();
      else executeAll(session, transaction);
    });
    session.mayExceedMemory = false;
    transaction.finish();
  },

  watch(session, request) {
    if (session.transaction !== undefined) return session.out.error('ERR WATCH inside MULTI is not allowed');
    const { node, db } = session;
    for (let i = 1; i < request.count && !session.closed; i++) {
      node.watches.watch(session, node.store, db, request.block, request.starts[i], request.lengths[i]);
      node.limits.account(session);
    }
    session.out.ok();
  },

  unwatch(session) {
    session.node.watches.forget(session);
    session.node.limits.account(session);
    session.out.ok();
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** One more value must fit into the writer. */
const MAX_REPLY_BYTES = 1023 * 1024 * 1024;

/** Makes all queued changes, even if the client must be closed because its replies are too large. */
function executeAll(session: CommandSession, transaction: Transaction<Command>): void {
  const { node } = session;
  const { outbox, limits } = node;
  const { commands } = transaction;
  session.out.array(commands.length);
  session.inExec = true;
  const work = new WorkMeter(node.clock);
  session.work = work;
  // In a cluster the caller has deferred pushes already.
  const defers = session.deferred === undefined;
  if (defers) outbox.defer(session);
  for (let i = 0; i < commands.length; i++) {
    // The client has killed itself: the rest is executed without replies.
    if (session.closeAfterReply && session.unmuted === undefined) outbox.mute(session);
    if (session.out.length > MAX_REPLY_BYTES) limits.overflowed(session);
    else limits.admitsReply(session, 0);
    // Nobody would receive the reply, which is all that such a command produces.
    if (session.closed && (commands[i].flags & Trait.READONLY) !== 0) continue;
    const { measuredMs } = node;
    try {
      executeQueued(session, commands[i], transaction.request(i));
    } catch (error) {
      // Only replies of many values can overflow, and their commands change nothing.
      if (!(error instanceof OutputOverflow)) throw error;
      limits.overflowed(session);
    }
    // Each slow command is a step of its own.
    if (node.measuredMs !== measuredMs) work.read();
    if (session.closed) outbox.discarded.reset();
  }
  session.inExec = false;
  session.work = undefined;
  if (session.closeAfterReply) outbox.unmute(session);
  if (defers) outbox.undefer(session);
}

/** The user's permissions may have changed since the command was queued. */
function executeQueued(session: CommandSession, command: Command, request: Request): void {
  const denial = session.user.isRestricted ? denialOf(session.user, command, request) : undefined;
  if (denial === undefined) executeWithCare(session, command, request);
  else session.out.error(session.node.aclLog.denied(session, denial));
}

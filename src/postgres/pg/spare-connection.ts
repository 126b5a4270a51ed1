/** What the tracker can do with a connection that it has borrowed (see tracked-source.ts). */
import type { OwnQuery } from '../analysis/analysis.pure.js';
import type { LocalSettings, SpareConnection } from '../pools/sent-query.js';
import type { TrackedClient } from './tracked-client.js';

/** A call of the application may be waiting behind our statement, and may not need the table that is locked. */
const LOCK_TIMEOUT_MS = 50;
/** The connection's transactions may be serializable, and set up to wait for all writers. This lasts for one transaction. */
const READ_COMMITTED: OwnQuery = { text: `SET transaction_isolation = 'read committed'`, values: [] };
const SHOW_TREES = { debug_pretty_print: 'off', debug_print_rewritten: 'on', client_min_messages: 'log' };

/** @param maxMs No statement runs for longer than this, or than half of the application's `query_timeout`. */
export async function spareConnection(tracked: TrackedClient, maxMs: number): Promise<SpareConnection> {
  const { client, own, session } = tracked;
  const { server } = await session.find(false);
  // Older versions of pg do not say whether a client is in a transaction when it is tracked. The first answer does.
  if (tracked.isInTransaction) throw new Error('The connection is in a transaction.');
  const limits = {
    statement_timeout: `${Math.ceil(Math.min(maxMs, tracked.timeoutMs / 2))}`,
    lock_timeout: `${LOCK_TIMEOUT_MS}`,
    jit: 'off',
  };
  return {
    server,
    ask: (query, settings) => own.ask(READ_COMMITTED, setLocally({ ...limits, ...settings }), query),
    async parse(text, settings) {
      const details: string[] = [];
      const { onNotice } = tracked;
      // The server may be set up to show the trees of all statements. A Parse message completes no command.
      const onCommand = (): void => void details.splice(0);
      tracked.onNotice = ({ detail }) => void details.push(detail ?? '');
      client.connection.on('commandComplete', onCommand);
      try {
        await own.ask(READ_COMMITTED, setLocally({ ...limits, ...settings, ...SHOW_TREES }), { text });
        return details;
      } finally {
        tracked.onNotice = onNotice;
        client.connection.off('commandComplete', onCommand);
      }
    },
  };
}

/** The settings end with their transaction, so this also works through a pooler in transaction mode. */
function setLocally(settings: LocalSettings): OwnQuery {
  const calls = Object.keys(settings).map((name, at) => `pg_catalog.set_config('${name}', $${at + 1}, true)`);
  return { text: `SELECT ${calls.join(', ')}`, values: Object.values(settings) };
}

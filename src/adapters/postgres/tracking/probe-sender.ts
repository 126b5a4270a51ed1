/**
 * Sends the queries that find the keys of joined tables. A probe only adds precision, so it gives way to the application: none
 * is sent while an earlier one of the same pool is overdue, and one that keeps failing is sent less and less often.
 */
import { within } from '../alarm.js';
import type { ReadAnalysis, Statement } from '../analysis/analysis.pure.js';
import type { Surroundings } from '../surroundings.js';
import type { KnownServers } from './known-servers.js';
import { BEGIN_READING, type QuerySource, type SentQuery, type SpareConnection } from './sent-query.js';

const FIRST_PAUSE_MS = 250;
const MAX_PAUSE_MS = 60_000;

export class ProbeSender {
  readonly #servers: KnownServers;
  readonly #around: () => Surroundings;
  readonly #pauses = new WeakMap<ReadAnalysis, { readonly ms: number; readonly untilMs: number }>();
  readonly #overdue = new WeakSet<QuerySource>();

  constructor(servers: KnownServers, around: () => Surroundings) {
    this.#servers = servers;
    this.#around = around;
  }

  /** Resolves to undefined if there is no result within `waitMs`. The value then depends on the joined tables as a whole. */
  async run(
    { source, session }: SentQuery,
    analysis: ReadAnalysis,
    probe: Statement,
    waitMs: number,
  ): Promise<string | undefined> {
    const { now, time } = this.#around();
    const pause = this.#pauses.get(analysis);
    if (this.#overdue.has(source) || (pause !== undefined && now() < pause.untilMs)) return undefined;
    let isAwaited = true;
    const work = async (connection: SpareConnection): Promise<string | null> => {
      if (!isAwaited || !(await this.#servers.isFollowed(connection.session.server))) return null;
      const probed = await askAs(session?.answer?.role, connection, probe).catch(() => null);
      const ms = pause === undefined ? FIRST_PAUSE_MS : Math.min(MAX_PAUSE_MS, 2 * pause.ms);
      if (probed !== null && isAwaited) this.#pauses.delete(analysis);
      else this.#pauses.set(analysis, { ms, untilMs: now() + ms });
      return probed;
    };
    const result = source.use(work).catch(() => null);
    const probed = await within(time, waitMs, result);
    if (probed !== undefined) return probed ?? undefined;
    isAwaited = false;
    this.#overdue.add(source);
    void result.then(() => this.#overdue.delete(source));
    return undefined;
  }
}

/** The role of the pool may have no privileges of its own, if the application sets another one in each transaction. */
async function askAs(
  role: string | undefined,
  { session, ask }: SpareConnection,
  probe: Statement,
): Promise<string> {
  if (role === session.role) return ask(probe);
  try {
    await ask({ text: BEGIN_READING, values: [] });
    await ask({ text: "SELECT pg_catalog.set_config('role', $1, true)", values: [role] });
    return await ask(probe);
  } finally {
    await ask({ text: 'ROLLBACK', values: [] });
  }
}

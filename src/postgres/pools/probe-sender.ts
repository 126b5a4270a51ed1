/**
 * Sends the queries that find the keys of joined tables. One that keeps failing or being slow is sent less and less often. A busy
 * pool does not count as that, because a value without its keys is invalidated more often, which would keep the pool busy.
 */

import type { ReadAnalysis, Statement } from '../analysis/analysis.pure.js';
import type { FollowerServices } from '../services/follower-services.js';
import { within } from '../services/timed-waits.js';
import type { KnownServers } from './known-servers.js';
import { BEGIN_READING, type QuerySource, type SentQuery, type SpareConnection } from './sent-query.js';

const FIRST_PAUSE_MS = 250;
const MAX_PAUSE_MS = 60_000;

export class ProbeSender {
  readonly #servers: KnownServers;
  readonly #services: () => FollowerServices;
  readonly #pauses = new WeakMap<ReadAnalysis, { readonly ms: number; readonly untilMs: number }>();
  /** The pools in which a probe has waited in vain, and still has no connection. Further loads do not wait there. */
  readonly #stuck = new WeakSet<QuerySource>();

  constructor(servers: KnownServers, services: () => FollowerServices) {
    this.#servers = servers;
    this.#services = services;
  }

  /** Resolves to undefined if there is no result within `waitMs`. The value then depends on the joined tables as a whole. */
  async run(
    { source, session, heldConnection }: SentQuery,
    analysis: ReadAnalysis,
    probe: Statement,
    waitMs: number,
  ): Promise<string | undefined> {
    const { now, time } = this.#services();
    const pause = this.#pauses.get(analysis);
    if (pause !== undefined && now() < pause.untilMs) return undefined;
    // The callers that hold the connections of the pool may all be waiting for reads such as this one.
    const held = source.hasFreeConnection ? undefined : heldConnection();
    if (held === undefined && this.#stuck.has(source) && !source.hasFreeConnection) return undefined;
    let isAwaited = true;
    let sentMs: number | undefined;
    const send = (ask: () => Promise<string>): Promise<string> => {
      sentMs = now();
      return ask();
    };
    const work = async (connection: SpareConnection): Promise<string | null> =>
      isAwaited && (await this.#servers.isFollowed(connection.session.server))
        ? send(() => askAs(session?.answer?.role, connection, probe))
        : null;
    const result = (held === undefined ? source.use(work) : send(() => held.ask(probe))).catch(() => null);
    const probed = await within(time, waitMs, result);
    isAwaited = false;
    if (typeof probed === 'string') this.#pauses.delete(analysis);
    else if (sentMs === undefined) {
      this.#stuck.add(source);
      void result.then(() => this.#stuck.delete(source));
    } else if (probed === null || now() - sentMs > waitMs / 2) {
      const ms = pause === undefined ? FIRST_PAUSE_MS : Math.min(MAX_PAUSE_MS, 2 * pause.ms);
      const rest = (): unknown => this.#pauses.set(analysis, { ms, untilMs: now() + ms });
      this.#pauses.set(analysis, { ms, untilMs: Number.POSITIVE_INFINITY });
      void within(time, MAX_PAUSE_MS, result, false).then(rest);
    }
    return probed ?? undefined;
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

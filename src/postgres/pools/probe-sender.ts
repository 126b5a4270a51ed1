/**
 * Sends the probes (see analysis/probe.pure.ts). One that keeps failing or being slow is sent less and less often. A busy
 * pool does not count as that, because a value without its keys is invalidated more often, which would keep the pool busy.
 */

import { within } from '../../engines/index.js';
import type { OwnQuery, ReadAnalysis } from '../analysis/analysis.pure.js';
import type { Probe } from '../analysis/probe.pure.js';
import { type ProbeFindings, TOO_MANY } from '../analysis/rows.pure.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import type { KnownServers } from './known-servers.js';
import { RecentTexts } from './recent-texts.pure.js';
import type { AskFirst, QuerySource, SentQuery, SpareConnection } from './sent-query.js';

const FIRST_PAUSE_MS = 250;
const MAX_PAUSE_MS = 60_000;
/** A probe that has found too many rows is not sent again with the same values for this long. */
const WASTED_MS = 60_000;

export class ProbeSender {
  /** Called for each probe that has been sent before its query. */
  onProbed: (analysis: ReadAnalysis) => void = () => {};
  readonly #servers: KnownServers;
  readonly #services: () => FollowerServices;
  readonly #pauses = new WeakMap<ReadAnalysis, { readonly ms: number; readonly untilMs: number }>();
  /** The pools in which a probe has waited in vain, and still has no connection. Further loads do not wait there. */
  readonly #stuck = new WeakSet<QuerySource>();
  /** When each of those probes is worth another attempt. */
  #wasted: RecentTexts<number> | undefined;

  constructor(servers: KnownServers, services: () => FollowerServices) {
    this.#servers = servers;
    this.#services = services;
  }

  /** Returns the findings of a probe that need not be sent. */
  recall(probe: Probe): ProbeFindings | undefined {
    const untilMs = this.#wasted?.get(keyOf(probe));
    return untilMs !== undefined && this.#services().now() < untilMs
      ? { probe, answer: TOO_MANY }
      : undefined;
  }

  noteWasted(probe: Probe): void {
    this.#wasted ??= new RecentTexts();
    this.#wasted.set(keyOf(probe), this.#services().now() + WASTED_MS);
  }

  /** With replicas, a pooler may send the query to a server that still has a row which the probe's server has already lost. */
  canFindMembers(): boolean {
    return this.#services().database.replicas.length === 0;
  }

  /** Queues a probe just before a loader's query. The result has its answer by the time that the query has one. */
  sendFirst(analysis: ReadAnalysis, probe: Probe, ask: AskFirst, slowMs: number): ProbeFindings {
    const findings = { probe, answer: undefined as string | undefined };
    if (this.#isPaused(analysis)) return findings;
    const sentMs = this.#services().now();
    ask(probe, (error, answer) => {
      if (error === undefined) findings.answer = checked(probe, answer);
      this.#judge(analysis, findings, sentMs + slowMs);
    });
    return findings;
  }

  /** Sends the probe of a cached query. `ask` resolves to undefined if it fails. */
  async send(
    analysis: ReadAnalysis,
    probe: Probe,
    ask: (probe: OwnQuery) => Promise<string | undefined>,
    slowMs: number,
  ): Promise<ProbeFindings> {
    if (this.#isPaused(analysis)) return { probe, answer: undefined };
    const sentMs = this.#services().now();
    const findings = { probe, answer: checked(probe, await ask(probe)) };
    this.#judge(analysis, findings, sentMs + slowMs);
    return findings;
  }

  /** Sends a probe after a loader has ended. It resolves to undefined if there is no result within `waitMs`. */
  async sendLater(
    { source, session }: SentQuery,
    analysis: ReadAnalysis,
    probe: Probe,
    waitMs: number,
  ): Promise<string | undefined> {
    const { now, time } = this.#services();
    if (this.#isPaused(analysis)) return undefined;
    if (this.#stuck.has(source) && !source.hasFreeConnection) return undefined;
    let isAwaited = true;
    let sentMs: number | undefined;
    const work = async (connection: SpareConnection): Promise<string | null> => {
      const role = session?.answer?.role;
      if (!isAwaited || role === undefined) return null;
      sentMs = now();
      // The role of the pool may have no privileges of its own, if the application sets another one in each transaction.
      return checked(probe, await connection.ask(probe, { role })) ?? null;
    };
    const result = this.#servers.borrow(source, work).catch(() => null);
    const probed = await within(time, waitMs, result);
    isAwaited = false;
    if (typeof probed === 'string') this.#pauses.delete(analysis);
    else if (sentMs === undefined) {
      this.#stuck.add(source);
      void result.then(() => this.#stuck.delete(source));
    } else if ((probed === null || now() - sentMs > waitMs / 2) && !this.#isPaused(analysis))
      this.#pause(analysis, result);
    return probed ?? undefined;
  }

  #judge(analysis: ReadAnalysis, { answer }: ProbeFindings, dueMs: number): void {
    this.onProbed(analysis);
    if (answer !== undefined && this.#services().now() <= dueMs) this.#pauses.delete(analysis);
    else if (!this.#isPaused(analysis)) this.#pause(analysis, Promise.resolve());
  }

  #isPaused(analysis: ReadAnalysis): boolean {
    const pause = this.#pauses.get(analysis);
    return pause !== undefined && this.#services().now() < pause.untilMs;
  }

  /** The pause begins when the probe has ended. */
  #pause(analysis: ReadAnalysis, ended: Promise<unknown>): void {
    const { now, time } = this.#services();
    const previous = this.#pauses.get(analysis);
    const ms = previous === undefined ? FIRST_PAUSE_MS : Math.min(MAX_PAUSE_MS, 2 * previous.ms);
    this.#pauses.set(analysis, { ms, untilMs: Number.POSITIVE_INFINITY });
    void within(time, MAX_PAUSE_MS, ended, false).then(() =>
      this.#pauses.set(analysis, { ms, untilMs: now() + ms }),
    );
  }
}

function keyOf({ text, values }: OwnQuery): string {
  return text + JSON.stringify(values);
}

/** A malformed answer counts as a failed probe. */
function checked({ outputs }: Probe, answer: string | undefined): string | undefined {
  const isList = (list: unknown): boolean =>
    Array.isArray(list) && list.every((key) => key === null || typeof key === 'string');
  try {
    const lists: unknown[] = JSON.parse(answer ?? '');
    return lists.length === outputs.length && lists.every(isList) ? answer : undefined;
  } catch {
    return undefined;
  }
}

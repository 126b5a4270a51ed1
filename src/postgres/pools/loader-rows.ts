/**
 * Finds the rows on which the queries of a loader depend, and sends their probes.
 *
 * A probe normally follows the loader, when it is known which tables the value needs as a whole anyway. The members of a look-up
 * column must be read before their query, though, so that probe is sent just ahead of it. This needs an analysis from an earlier load.
 */
import type { ReadAnalysis } from '../analysis/analysis.pure.js';
import type { Loss } from '../analysis/losses.pure.js';
import { type Probe, probeOf, wholeTablesOf } from '../analysis/probe.pure.js';
import { type ProbeFindings, rowsOf } from '../analysis/rows.pure.js';
import type { Dependency } from '../catalog/dependencies.pure.js';
import type { AnalyzedQuery } from './analyses.js';
import { type ImpreciseQueries, MAX_TEXT_LENGTH } from './imprecise-queries.js';
import type { QueryContext } from './query-contexts.js';
import type { QuerySource, SentQuery } from './sent-query.js';
import type { SessionFacts } from './session-facts.js';
import type { Tracker } from './tracker.js';

/** The further queries of a load get no probe, neither before nor afterwards. Their keys would hardly fit into the tags of one value. */
const MAX_PROBES = 64;

export interface UnderstoodQuery extends AnalyzedQuery {
  readonly query: SentQuery;
  readonly analysis: ReadAnalysis;
  /** What the functions of the query read. */
  readonly declared: readonly Dependency[];
}

/** A probe that was sent before its query. It counts only if the query turns out to have the same analysis. */
interface EarlyProbe {
  readonly analysis: ReadAnalysis;
  readonly session: SessionFacts;
  readonly findings: ProbeFindings;
}

export class LoaderRows {
  readonly #tracker: Tracker;
  readonly #imprecise: ImpreciseQueries;
  readonly #earlyProbes = new WeakMap<SentQuery, EarlyProbe>();
  /** A connection whose session is not known yet probably has the same one as the previous query of its pool. */
  readonly #lastSessions = new WeakMap<QuerySource, SessionFacts>();

  constructor(tracker: Tracker, imprecise: ImpreciseQueries) {
    this.#tracker = tracker;
    this.#imprecise = imprecise;
  }

  /** Call this before the loader starts. */
  probeFirstIn(context: QueryContext): void {
    const { analyses, probes } = this.#tracker;
    if (!probes.canFindMembers()) return;
    let count = 0;
    context.beforeRead = (query, ask) => {
      const session = query.session?.answer ?? this.#lastSessions.get(query.source);
      if (session === undefined || !context.isLoading || query.text.length > MAX_TEXT_LENGTH) return;
      const { analysis, parameters = [] } = analyses.latest(query, session) ?? {};
      if (analysis?.kind !== 'read' || !analysis.selections.some((one) => one.canProbeMembers)) return;
      const probe = probeOf(analysis, parameters, true);
      if (probe === undefined || count++ >= MAX_PROBES) return;
      const findings =
        probes.recall(probe) ?? probes.sendFirst(analysis, probe, ask, this.#tracker.maxWaitMs() / 2);
      this.#earlyProbes.set(query, { analysis, session, findings });
    };
  }

  /** @param leftToKeys The tables that the result omits, because `dependsOn` describes them for each key of a batch. */
  async find(
    queries: readonly UnderstoodQuery[],
    leftToKeys: readonly string[],
  ): Promise<{ dependencies: Dependency[]; losses: Loss[] }> {
    const ownWhole = queries.map(({ analysis, parameters }) => wholeTablesOf(analysis, parameters));
    const unneeded = new Set([...leftToKeys, ...ownWhole.flatMap((tables) => [...tables])]);
    const allFindings = await this.#findingsOf(queries, unneeded);
    const isShared = ({ table }: { table: string }): boolean => !leftToKeys.includes(table);
    const results = queries.map(({ query, analysis, parameters, declared }, at) => {
      const findings = allFindings[at];
      const rows = rowsOf(analysis, parameters, findings);
      if (findings !== undefined && rows.isProbeWasted) this.#tracker.probes.noteWasted(findings.probe);
      const losses = [...rows.losses, ...(this.#cannotProbeFirst(query) ? rows.unprobedLookups : [])].filter(
        (loss) => isShared(loss) && (ownWhole[at].has(loss.table) || !unneeded.has(loss.table)),
      );
      this.#imprecise.addLosses(query.text, losses);
      this.#lastSessions.set(query.source, query.session?.answer as SessionFacts);
      return { dependencies: [...rows.dependencies.filter(isShared), ...declared], losses };
    });
    return {
      dependencies: results.flatMap(({ dependencies }) => dependencies),
      losses: results.flatMap(({ losses }) => losses),
    };
  }

  // The next two methods are public so that a mutant can override them.

  lateProbeOf({ analysis, parameters }: UnderstoodQuery, unneeded: ReadonlySet<string>): Probe | undefined {
    return probeOf(analysis, parameters, false, unneeded);
  }

  earlyFindingsOf({ query, analysis }: UnderstoodQuery): ProbeFindings | undefined {
    const early = this.#earlyProbes.get(query);
    return early?.analysis === analysis ? early.findings : undefined;
  }

  #findingsOf(
    queries: readonly UnderstoodQuery[],
    unneeded: ReadonlySet<string>,
  ): Promise<(ProbeFindings | undefined)[]> {
    const { probes } = this.#tracker;
    let count = 0;
    return Promise.all(
      queries.map(async (understood) => {
        const { query, analysis } = understood;
        const early = this.earlyFindingsOf(understood);
        const probe = early ? undefined : this.lateProbeOf(understood, unneeded);
        if (probe === undefined || count++ >= MAX_PROBES) return early;
        return (
          probes.recall(probe) ?? {
            probe,
            answer: await probes.sendLater(query, analysis, probe, this.#tracker.maxWaitMs()),
          }
        );
      }),
    );
  }

  /** Returns false if the query only lacked its analysis, which the next load will have. */
  #cannotProbeFirst(query: SentQuery): boolean {
    if (!this.#tracker.probes.canFindMembers()) return true;
    const [assumed, actual] = [this.#earlyProbes.get(query)?.session, query.session?.answer];
    if (assumed === undefined) return query.since !== query.sentAt;
    return assumed.role !== actual?.role || assumed.searchPath !== actual.searchPath;
  }
}

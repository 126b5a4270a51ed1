/** Compares the analysis that a tenant gets beside others with the one that it gets alone. Equal analyses have equal tags and probes. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { type TestContext, vi } from 'vitest';
import type { Analysis } from '#src/postgres/analysis/analysis.pure.js';
import type { Catalog } from '#src/postgres/catalog/catalog.pure.js';
import { Analyses } from '#src/postgres/pools/analyses.js';
import type { KnownServers } from '#src/postgres/pools/known-servers.js';
import type { QuerySource } from '#src/postgres/pools/sent-query.js';
import type { SessionFacts } from '#src/postgres/pools/session-facts.js';
import type { Shop } from '../shop.js';

export interface Sender extends Pick<SessionFacts, 'role' | 'searchPath'> {
  readonly text: string;
}

const ANY_SERVER: Pick<KnownServers, 'borrow'> = { borrow: (source, work) => source.use(work) };
/** This much time passes before each analysis, which refills the budget. */
const PAUSE_MS = 10_000;

/** The analyses of one process, and the number of trees that it has fetched for them. */
export class CountedAnalyses extends Analyses {
  trees = 0;
  readonly #clock: { ms: number };

  constructor(clock = { ms: 0 }) {
    super(ANY_SERVER as KnownServers, () => clock.ms);
    this.#clock = clock;
  }

  pause(): void {
    this.#clock.ms += PAUSE_MS;
  }

  override treeOf(...given: Parameters<Analyses['treeOf']>): Promise<string> {
    this.trees++;
    return super.treeOf(...given);
  }
}

export class TenantComparison {
  readonly #shop: Shop;
  readonly #pool: pg.Pool;
  /** Each of these only ever sees one role, one path and one schema in its texts. */
  readonly #alone = new Map<string, CountedAnalyses>();
  #given!: { source: QuerySource; session: SessionFacts; catalog: Catalog };
  #loads = 0;

  constructor(test: TestContext, shop: Shop) {
    this.#shop = shop;
    this.#pool = shop
      .follow()
      .track(new pg.Pool({ connectionString: shop.url('shop') }).on('error', () => {}));
    test.onTestFinished(() => this.#pool.end());
  }

  /** Takes the catalog, and a pool to borrow from, out of a real load. */
  async catchUp(): Promise<void> {
    const { followed } = this.#shop;
    await followed.ready();
    using find = vi.spyOn(Analyses.prototype, 'find');
    while (find.mock.calls.length === 0) {
      await followed.caughtUp();
      await followed.getOrLoad(`${this.#loads++}`, async () => (await this.#pool.query('SELECT 1')).rows);
    }
    const [{ source }, session, catalog] = find.mock.calls[0];
    this.#given = { source, session, catalog };
  }

  async analyze(analyses: CountedAnalyses, { text, role, searchPath }: Sender): Promise<Analysis> {
    const { source, session, catalog } = this.#given;
    analyses.pause();
    for (;;) {
      const found = analyses.find(
        { text, parameters: [], source },
        { ...session, role, searchPath },
        catalog,
      );
      if (!(found instanceof Promise)) return found.analysis;
      await found;
    }
  }

  /** Returns true if the tenant has needed no tree of its own. */
  async assertEqual(analyses: CountedAnalyses, tenant: string, sender: Sender): Promise<boolean> {
    const alone = this.#alone.get(tenant) ?? new CountedAnalyses();
    this.#alone.set(tenant, alone);
    const { trees } = analyses;
    const [actual, expected] = [await this.analyze(analyses, sender), await this.analyze(alone, sender)];
    assert.deepEqual({ ...sender, analysis: actual }, { ...sender, analysis: expected });
    return analyses.trees === trees;
  }
}

/** Makes random writes, and compares each cached result with that of the same query on a pool that is not tracked. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { runApart } from '#src/postgres/pools/query-contexts.js';
import { eventually } from '../../harness/eventually.js';
import type { Shop } from '../shop.js';
import type { RandomData } from './database.js';

const WRITES_PER_ROUND = 2;
const MAX_RACE_MS = 20;

export interface Query {
  readonly group: string;
  readonly name: string;
  tracked(): PromiseLike<unknown>;
  plain(): PromiseLike<unknown>;
}

export interface Manner {
  /** True if the pool caches the queries, so that no loaders are used. */
  readonly isCaching?: boolean;
  /** The number of reads that start together. */
  readonly concurrency: number;
  /** True if the values are also loaded while the writes of a round are committed. */
  readonly hasRaces?: boolean;
}

/** The loads before the first write are not counted. */
export interface Counts {
  readonly query: Query;
  reads: number;
  hits: number;
  changed: number;
  /** The reloads that returned the previous result. */
  needless: number;
  /** The reloads that would have been needless if the value had depended on each of its tables as a whole. */
  needlessByTables: number;
}

interface Value extends Counts {
  readonly key: string;
  result: string | undefined;
  dependsOn: object;
}

export class Comparison {
  readonly #shop: Shop;
  readonly #data: RandomData;
  readonly #values: Value[];
  readonly #manner: Manner;
  #writes: { table: string; text: string }[] = [];

  constructor(shop: Shop, data: RandomData, queries: readonly Query[], manner: Manner) {
    this.#manner = manner;
    this.#shop = shop;
    this.#data = data;
    const counts = { reads: 0, hits: 0, changed: 0, needless: 0, needlessByTables: 0 };
    this.#values = queries.map((query, at) => ({
      ...counts,
      query,
      key: `q${at}`,
      result: undefined,
      dependsOn: {},
    }));
  }

  /** Rejects as soon as a result is stale or is not followed. */
  async run(rounds: number): Promise<Counts[]> {
    const { concurrency, hasRaces } = this.#manner;
    for (const value of this.#values) await this.#analyze(value);
    for (let round = 0; round <= rounds; round++) {
      if (round > 0) await (hasRaces ? this.#race() : this.#write());
      await this.#shop.followed.caughtUp();
      for (let at = 0; at < this.#values.length; at += concurrency)
        await all(this.#values.slice(at, at + concurrency).map((value) => this.#check(value)));
    }
    return this.#values;
  }

  /** Only a query that has been analyzed is cached, or has its probe sent first. The races also cover the other loaders. */
  async #analyze(value: Value): Promise<void> {
    const { isCaching, concurrency } = this.#manner;
    if (isCaching)
      await eventually(async () => !(await this.#read(value)).isLoaded, `${value.query.name} is cached`, {
        intervalMs: 1,
      });
    else if (concurrency === 1) await this.#read({ ...value, key: `first ${value.key}` });
  }

  /** Every value is loaded anew, and most writes land between the query of some value and the end of its load. */
  async #race(): Promise<void> {
    await this.#shop.cache.deleteByPrefix(`nuthatch:${this.#manner.isCaching ? 'sql3' : 'pg1'}:`);
    const written = sleep((this.#data.value('score') as number) % MAX_RACE_MS).then(() => this.#write());
    await all([written, ...this.#values.map((value) => this.#read(value, written))]);
  }

  /** @param ended A loader does not return before this has resolved. */
  async #read({ key, query }: Value, ended?: Promise<void>): Promise<{ cached: string; isLoaded: boolean }> {
    const { followed } = this.#shop;
    const served = (): number | undefined => followed.stats().cachedQueries?.served;
    if (this.#manner.isCaching) {
      const before = served();
      return { cached: JSON.stringify([await query.tracked()]), isLoaded: served() === before };
    }
    let isLoaded = false;
    const cached = await followed.getOrLoad(key, async () => {
      isLoaded = true;
      const result = JSON.stringify([await query.tracked()]);
      if (ended !== undefined) await runApart(() => ended);
      return result;
    });
    return { cached, isLoaded };
  }

  async #write(): Promise<void> {
    this.#writes = [];
    while (this.#writes.length < WRITES_PER_ROUND) {
      const write = this.#data.write();
      if ((await this.#shop.sql(`${write.text} RETURNING 1`)).length > 0) this.#writes.push(write);
    }
  }

  async #check(value: Value): Promise<void> {
    const { query, dependsOn } = value;
    const { cached, isLoaded } = await this.#read(value);
    const result = JSON.stringify([await query.plain()]);
    if (cached !== result) {
      const details = JSON.stringify({ writes: this.#writes, dependsOn, cached, result });
      assert.fail(`A result is ${isLoaded ? 'wrong' : 'stale'}: ${query.name} ${details}`);
    }
    if (value.result !== undefined) value.reads++;
    if (value.result === result) {
      if (isLoaded) value.needless++;
      if (this.#writes.some(({ table }) => `public.${table}` in dependsOn)) value.needlessByTables++;
    } else if (value.result !== undefined) value.changed++;
    value.result = result;
    if (!isLoaded) value.hits++;
    else if (!this.#manner.isCaching) value.dependsOn = await this.#dependenciesOf(value);
  }

  async #dependenciesOf({ key, query, reads }: Value): Promise<object> {
    const { followed } = this.#shop;
    const { dependsOn, reasons } = await followed.explain(key);
    if (typeof dependsOn !== 'string') return dependsOn;
    const { impreciseQueries, ...stats } = followed.stats();
    const causes = impreciseQueries.filter(({ effect }) => effect !== 'whole table');
    const details = JSON.stringify({ reasons, causes, reads, stats });
    return assert.fail(`A result is not followed: ${query.name} ${details}`);
  }
}

/** No query may be in flight when a failure closes the pools. */
async function all(work: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}

export function total(counts: readonly Counts[], field: Exclude<keyof Counts, 'query'>): number {
  return counts.reduce((sum, one) => sum + one[field], 0);
}

/** Returns a table in Markdown, with a row for each group of queries. */
export function tableOf(counts: readonly Counts[]): string {
  const rows = [...new Set(counts.map(({ query }) => query.group))].sort().map((group) => {
    const own = counts.filter(({ query }) => query.group === group);
    const reads = total(own, 'reads');
    const reloads = [total(own, 'needless'), total(own, 'needlessByTables')].map(
      (count) => `${count} (${((100 * count) / reads).toFixed(2)} %)`,
    );
    return [group, own.length, reads, total(own, 'changed'), ...reloads];
  });
  const header = ['Group', 'Values', 'Reads', 'Changed results', 'Needless reloads', 'With whole tables'];
  return [header, header.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

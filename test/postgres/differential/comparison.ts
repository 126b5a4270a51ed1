/** Makes random writes, and compares each cached result with that of the same query on a pool that is not tracked. */
import assert from 'node:assert/strict';
import type { Shop } from '../shop.js';
import type { RandomData } from './database.js';

const WRITES_PER_ROUND = 2;

export interface Query {
  readonly group: string;
  readonly name: string;
  tracked(): PromiseLike<unknown>;
  plain(): PromiseLike<unknown>;
}

/** The first load of a query is not counted. */
export interface Counts {
  readonly query: Query;
  reads: number;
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
  #writes: { table: string; text: string }[] = [];

  constructor(shop: Shop, data: RandomData, queries: readonly Query[]) {
    this.#shop = shop;
    this.#data = data;
    const counts = { reads: 0, changed: 0, needless: 0, needlessByTables: 0 };
    this.#values = queries.map((query, at) => ({
      ...counts,
      query,
      key: `q${at}`,
      result: undefined,
      dependsOn: {},
    }));
  }

  /**
   * Rejects as soon as a result is stale or is not followed.
   *
   * @param concurrency The number of reads that start together.
   */
  async run(rounds: number, concurrency: number): Promise<Counts[]> {
    for (let round = 0; round <= rounds; round++) {
      if (round > 0) await this.#write();
      await this.#shop.followed.caughtUp();
      for (let at = 0; at < this.#values.length; at += concurrency) {
        const checks = this.#values.slice(at, at + concurrency).map((value) => this.#check(value));
        // No query may be in flight when a failure closes the pools.
        await Promise.allSettled(checks);
        await Promise.all(checks);
      }
    }
    return this.#values;
  }

  async #write(): Promise<void> {
    this.#writes = [];
    while (this.#writes.length < WRITES_PER_ROUND) {
      const write = this.#data.write();
      if ((await this.#shop.sql(`${write.text} RETURNING 1`)).length > 0) this.#writes.push(write);
    }
  }

  async #check(value: Value): Promise<void> {
    const { key, query, dependsOn } = value;
    let isLoaded = false;
    const cached = await this.#shop.followed.getOrLoad(key, async () => {
      isLoaded = true;
      return JSON.stringify([await query.tracked()]);
    });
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
    if (isLoaded) value.dependsOn = await this.#dependenciesOf(value);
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

/**
 * Writes the figures of the README. Each of them is a cell of a table that a benchmark has saved, so the README cannot
 * disagree with the benchmark pages. They are all from one run.
 */
import { readFileSync } from 'node:fs';
import { markdownTable, replaceTable, type TableName, tablePages } from './results.js';

const repository = new URL('../../', import.meta.url);
const PAGES = 'docs/benchmarks';

/** Returns the README with its current figures. */
export function withFigures(readme: string): string {
  const web = savedTable('web:reach');
  const columns = {
    Nuthatch: 'Nuthatch, default options',
    'Nuthatch on Valkey': 'Nuthatch on Valkey, default options',
    'node-redis': 'node-redis',
    bentocache: 'bentocache, memory layer and bus',
  };
  const line = (label: string, fact: RegExp) => [
    label,
    ...Object.values(columns).map((column) => web.value(fact, column)),
  ];
  const table = markdownTable(
    [
      `[Four web processes, 0.8 ms from the cache](${PAGES}/client.md#in-a-web-server)`,
      ...Object.keys(columns),
    ],
    [
      line('Stale reads, in the whole benchmark', /^stale reads/),
      line('Queries per 1,000 requests', /^four distant.*loads/),
      line('Median latency', /^four distant.*median latency/),
      line('CPU time', /^four distant.*CPU time/),
    ],
  );
  return replaceTable(readme, 'readme:loaders', table);
}

function savedTable(name: TableName): SavedTable {
  const page = readFileSync(new URL(tablePages[name], repository), 'utf8');
  return new SavedTable(
    page.slice(page.indexOf(`<!-- bench:${name} -->`), page.indexOf(`<!-- /bench:${name} -->`)),
  );
}

/** Reads the cells of a Markdown table, and throws if one is missing. */
export class SavedTable {
  readonly #rows: readonly string[][];
  readonly #head: readonly string[];

  constructor(markdown: string) {
    const lines = markdown.match(/(?<=^\|).*(?=\|$)/gm) ?? [];
    const [head = [], , ...rows] = lines.map((line) => line.split('|').map((cell) => cell.trim()));
    this.#head = head;
    this.#rows = rows;
  }

  /** Returns a cell of the first row that matches `pattern`, without the range in its parentheses. */
  value(pattern: RegExp, column: string): string {
    const cells = this.#rows.find(([label = '']) => pattern.test(label));
    const text = cells?.[this.#head.indexOf(column)]?.split('(')[0].trim();
    if (text) return text;
    throw new Error(`The README needs the column "${column}" of the row ${pattern}. Update bench/readme.ts.`);
  }
}

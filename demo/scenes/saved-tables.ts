/**
 * Saves the results of a scene, and builds the tables in docs/benchmarks/ from them. The table of comparisons has rows
 * from several scenes, so it is built from the newest summary of each scene in bench/results/.
 */
import { readdirSync, readFileSync } from 'node:fs';
import {
  type Machine,
  markdownTable,
  type TableName,
  writeResults,
  writeTable,
} from '../../bench/results.js';
import { type Facts, seconds } from './scene.js';

export interface SceneResults {
  readonly command: string;
  readonly machine: Machine;
  /** The name and version of the installed redis-server. */
  readonly redis: string | undefined;
  /** The description of each product. */
  readonly products: Readonly<Record<string, string>>;
  readonly facts: Readonly<Record<string, Facts>>;
}

type Row = readonly [scene: string, label: string, cell: (facts: Facts) => string];

interface SceneTable {
  readonly name: TableName;
  /** The title of each product's column. */
  readonly columns: Readonly<Record<string, string>>;
  readonly rows: readonly Row[];
}

const resultsDirectory = new URL('../../../bench/results/', import.meta.url);

const count = (name: string) => (facts: Facts) => facts[name].toLocaleString('en');
const time = (name: string) => (facts: Facts) => seconds(facts[name]);
const share = (part: string, all: string) => (facts: Facts) =>
  `${count(part)(facts)} of ${count(all)(facts)}`;

export const sceneTables: readonly SceneTable[] = [
  {
    name: 'comparisons',
    columns: {
      nuthatch: 'Nuthatch',
      capped: 'Nuthatch, `cap: 20`',
      bentocache: 'bentocache',
      'get-then-set': 'ioredis with get and set',
    },
    rows: [
      ['stampede', '`stampede`: database queries', count('database queries')],
      ['stampede', '`stampede`: slowest response', time('slowest answer, ms')],
      ['stale-fill', '`stale-fill`: stale price served for', time('old value served for, ms')],
      ['cache-down', '`cache-down`: most queries at once', count('queries at once, at most')],
      ['cache-down', '`cache-down`: slowest response', time('slowest answer, ms')],
      ['cache-down', '`cache-down`: failed or refused reads', share('errors', 'callers')],
      ['cache-down', '`cache-down`: reads still waiting at the end', count('waiting at the end')],
      ['hot-key', '`hot-key`: stale reads', share('old reads', 'reads')],
      ['hot-key', '`hot-key`: median delete', time('median delete, ms')],
      ['hot-key', '`hot-key`: slowest delete', time('slowest delete, ms')],
      ['redis-cluster', '`redis-cluster`: stale prices seen', count('old prices seen')],
      ['redis-cluster', '`redis-cluster`: failed requests', share('errors', 'requests')],
    ],
  },
  {
    name: 'partition',
    columns: {
      nuthatch: 'Nuthatch',
      'valkey-15s': 'Valkey, default timeout of 15 s',
      'valkey-0.5s': 'Valkey, timeout of 500 ms',
    },
    rows: [
      ['partition', 'The cut-off primary accepted writes for', time('cut-off side took writes for, ms')],
      ['partition', 'Both sides accepted writes for', time('both sides took writes for, ms')],
      ['partition', 'Acknowledged plain writes that were lost', count('acknowledged writes found lost')],
      ['partition', 'Acknowledged deletes that were undone', count('acknowledged deletes undone')],
    ],
  },
];

/** Writes the summary, and updates the table that has rows from this scene, if there is one. */
export function saveScene(scene: string, results: SceneResults): void {
  writeResults(`show-${scene}`, results);
  const table = sceneTables.find(({ rows }) => rows.some(([name]) => name === scene));
  if (table !== undefined) writeTable(table.name, savedTable(table));
}

/** A product that did not take part in a scene has empty cells. */
export function savedTable({ columns, rows }: SceneTable): string {
  return markdownTable(
    ['', ...Object.values(columns)],
    rows.map(([scene, label, cell]) => {
      const facts = savedFacts(scene);
      return [label, ...Object.keys(columns).map((way) => (facts[way] ? cell(facts[way]) : ''))];
    }),
  );
}

function savedFacts(scene: string): SceneResults['facts'] {
  const files = readdirSync(resultsDirectory).filter((file) => file.endsWith(`-show-${scene}.json`));
  const newest = files.sort().at(-1);
  if (newest === undefined) return {};
  const { facts } = JSON.parse(readFileSync(new URL(newest, resultsDirectory), 'utf8')) as SceneResults;
  // If a scene also plays the default options, those belong in the first column.
  return 'defaults' in facts ? { ...facts, nuthatch: facts['defaults'], capped: facts['nuthatch'] } : facts;
}

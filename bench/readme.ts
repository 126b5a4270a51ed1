/**
 * Writes the figures of the README. Each of them is a cell of a table that a benchmark has saved, so the README cannot
 * disagree with the benchmark pages. Each of its tables takes the gains and the prices from one run.
 */
import { readFileSync } from 'node:fs';
import { markdownTable, replaceTable, type TableName, tablePages } from './results.js';

const repository = new URL('../../', import.meta.url);
const PAGES = 'docs/benchmarks';

/** Returns the README with its current figures. */
export function withFigures(readme: string): string {
  return Object.entries({ loaders, outage, queries, server }).reduce(
    (text, [name, section]) => replaceTable(text, `readme:${name}`, section().join('\n\n')),
    readme,
  );
}

function loaders(): string[] {
  const web = savedTable('web:reach');
  const columns = ['Nuthatch, default options', 'Nuthatch on Valkey, default options', 'node-redis'];
  const line = (label: string, fact: RegExp) => [label, ...columns.map((one) => web.row(fact).value(one))];
  const cpu = (situation: RegExp) => web.row(situation).value(columns[0]);
  return [
    markdownTable(
      [
        `[Four web processes, 0.8 ms from the cache](${PAGES}/client.md#in-a-web-server)`,
        'Nuthatch',
        'Nuthatch on Valkey',
        'node-redis on Valkey',
      ],
      [
        line('Requests per second, relative', /^four distant.*requests per second/),
        line('Median latency, relative', /^four distant.*median latency/),
        line('CPU time, relative', /^four distant.*CPU time/),
        line('Queries per 1,000 requests', /^four distant.*loads/),
        line('Stale reads, in all situations', /^stale reads/),
      ],
    ),
    `The speed depends on your traffic. On loopback, one process needs ${cpu(/^one process/)} times the CPU time of node-redis,
${cpu(/uniform keys/)} times if no key is popular, and ${cpu(/^a delete in every/)} times if every request deletes one.`,
  ];
}

function outage(): string[] {
  const scenes = savedTable('comparisons');
  const line = (label: string, fact: RegExp) => [
    label,
    ...['Nuthatch', 'bentocache', 'ioredis with get and set'].map((column) => scenes.row(fact).value(column)),
  ];
  return [
    markdownTable(
      [`[Under stress](${PAGES}/comparisons.md), the others on Redis`, 'Nuthatch', 'bentocache', 'ioredis'],
      [
        line('Queries in three stampedes of eight processes', /stampede.*database queries/),
        line('Most queries at once, in all processes, while the cache is down', /cache-down.*at once/),
        line('Slowest response in that outage', /cache-down.*slowest/),
        line('Failed reads', /cache-down.*failed/),
        line('Reads still waiting at the end', /cache-down.*still waiting/),
        line('Median delete of a hot key', /hot-key.*median delete/),
      ],
    ),
  ];
}

function queries(): string[] {
  const traffic = savedTable('applications:traffic');
  const applications = ['Vendure', 'Medusa', 'Unleash'].map((name) => {
    const heading = new RegExp(`^${name}, 10 requests a second`);
    return { plain: traffic.row(heading), cached: traffic.row(heading, 1) };
  });
  const ratios = (column: string) => applications.map(({ cached }) => cached.ratio(column));
  const changes = (column: string) =>
    applications.map(({ plain, cached }) => `${plain.value(column)} → ${cached.value(column)}`);
  const write = (variant: RegExp) =>
    savedTable('queries:processes').row(variant).value('write at 20 per second, median, ms');
  const cpu = savedTable('web:production')
    .row(/cached queries/)
    .value('CPU time per request');
  return [
    markdownTable(
      [
        `[Two processes, 10 requests per second](${PAGES}/cached-queries.md#three-applications)`,
        'Vendure, a shop',
        'Medusa, a shop',
        'Unleash, with sessions',
      ],
      [
        [
          "Statements saved, net of Nuthatch's own",
          ...applications.map(({ cached }) => cached.value('saved, net')),
        ],
        ["PostgreSQL's CPU time, relative", ...ratios('CPU of PostgreSQL, ms')],
        ["Application's CPU time, relative", ...ratios('of the application')],
        ['Median read, ms', ...changes('read, median, ms')],
        ['Median write, ms', ...changes('write, median')],
      ],
    ),
    `A write waits for all processes that are reading. With 30 of them, it takes [${write(/^30 processes, Nuthatch/)} instead of ${write(/^30 processes, no cache/)} ms](${PAGES}/cached-queries.md#writes).
Loaders are much cheaper: in a web server, cached queries need ${cpu} times the CPU time of node-redis.`,
  ];
}

function server(): string[] {
  const failover = savedTable('failover');
  const line = (fault: string) => [
    `The primary is ${fault}`,
    ...['Nuthatch, default', 'Valkey.*default', 'Valkey.*500 ms'].map((cluster) => {
      const row = failover.row(new RegExp(`^${fault} \\| ${cluster}`));
      return `${row.value('first SET, median ms')} / ${row.value('first DEL, median ms')}`;
    }),
  ];
  const deletes = (name: RegExp) =>
    savedTable('replication:deletes').row(name).value('median µs, one connection');
  const cpuRatios = savedTable('node:cpu').rows.flatMap(
    (cells) => cells.at(-1)?.split(', ').map(Number) ?? [],
  );
  return [
    markdownTable(
      [
        `[Failover](${PAGES}/server.md#failover): first \`SET\` / first \`DEL\`, ms`,
        'Nuthatch',
        'Valkey',
        'Valkey, timeout 500 ms',
      ],
      [line('killed'), line('cut off')],
    ),
    `A killed primary is replaced that quickly only under the supervisor of \`nuthatch start --processes\`.
At full load, a \`GET\` or \`SET\` costs [up to ${Math.max(...cpuRatios)} times](${PAGES}/server.md#cpu-per-request) the CPU time of Redis or Valkey.
A delete waits for the replica, and takes [${deletes(/^nuthatch/)} instead of Valkey's ${deletes(/^valkey.*without/)} µs](${PAGES}/server.md#replication).`,
  ];
}

function savedTable(name: TableName): SavedTable {
  const page = readFileSync(new URL(tablePages[name], repository), 'utf8');
  return new SavedTable(
    page.slice(page.indexOf(`<!-- bench:${name} -->`), page.indexOf(`<!-- /bench:${name} -->`)),
  );
}

/** A cell such as `2.7 (0.43)` has the value 2.7, and the ratio 0.43. */
interface Row {
  value(column: string): string;
  ratio(column: string): string;
}

/** Reads the cells of a Markdown table, and throws if one is missing. */
export class SavedTable {
  readonly rows: readonly string[][];
  readonly #head: readonly string[];

  constructor(markdown: string) {
    const lines = markdown.replaceAll('**', '').match(/(?<=^\|).*(?=\|$)/gm) ?? [];
    const [head = [], , ...rows] = lines.map((line) => line.split('|').map((cell) => cell.trim()));
    this.#head = head;
    this.rows = rows;
  }

  /** Returns the first row that matches `pattern`, or the one that is `below` rows further down. */
  row(pattern: RegExp, below = 0): Row {
    const index = this.rows.findIndex((cells) => pattern.test(cells.join(' | ')));
    const cells = index < 0 ? undefined : this.rows[index + below];
    const find = (column: string, part: RegExp): string => {
      const text = cells?.[this.#head.indexOf(column)]?.match(part)?.[0].trim();
      if (text === undefined)
        throw new Error(
          `The README needs the column "${column}" of the row ${pattern}. Update bench/readme.ts.`,
        );
      return text;
    };
    return { value: (column) => find(column, /^[^(]+/), ratio: (column) => find(column, /(?<=\()[^)]+/) };
  }
}

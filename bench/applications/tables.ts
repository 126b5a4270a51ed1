/** Turns the measurements into tables. Each shows the variants that it is given, of which the first has no cache. */
import { numberText } from '../postgres/rounds.js';
import type { Variant } from '../queries/side.js';
import { markdownTable, type TableName } from '../results.js';
import { median } from '../statistics.js';
import type { Result, Situation } from './measure.js';
import type { Measurement } from './side.js';
import { countOf, OF_LIBRARY, type Purpose } from './statements.js';

const MIN_SAMPLES_FOR_P99 = 400;

type Traffic = [situation: Situation, title: string];

/** Leaves out the tables of situations that have not been measured. */
export function tablesOf(
  results: readonly Result[],
  variants: readonly Variant[],
  rate: number,
): Map<TableName, string> {
  const { measurements } = results[0];
  const traffic: Traffic[] = [
    ['modest', `${rate} requests a second`],
    ['distant', 'the same, 1 ms away'],
    ['saturated', 'saturated'],
  ];
  const situations = traffic.filter(([one]) => measurements.has(one));
  const tables = new Map<TableName, string>();
  if (situations.length > 0) {
    tables.set('applications:traffic', trafficTable(results, variants, situations));
    tables.set('applications:statements', statementsTable(results, variants, situations[0][0]));
  }
  if (measurements.has('idle')) tables.set('applications:idle', idleTable(results, variants));
  return tables;
}

function trafficTable(
  results: readonly Result[],
  variants: readonly Variant[],
  situations: readonly Traffic[],
): string {
  const head = [
    'Per request',
    'statements',
    'saved, net',
    'CPU of PostgreSQL, ms',
    'of the application',
    'of the cache',
    'read, median, ms',
    'read, p99',
    'write, median',
  ];
  const rows = results.flatMap((result) =>
    situations.flatMap(([situation, traffic]) => {
      const all = result.measurements.get(situation) as Measurement[];
      return variants.map(({ title }, at) => {
        const {
          statements,
          cpuMs,
          latenciesMs: { reads, writes },
        } = all[at];
        const perRequest = (value: number): string => numberText(value / (reads.length + writes.length), 1);
        const cpu = (of: 'postgres' | 'application'): string =>
          perRequest(cpuMs[of]) + (at === 0 ? '' : ` (${numberText(cpuMs[of] / all[0].cpuMs[of], 2)})`);
        const p99 = [...reads].sort((a, b) => a - b)[Math.ceil(reads.length * 0.99) - 1];
        return [
          at === 0 ? `**${titleOf(result)}, ${traffic}**, ${title}` : title,
          perRequest(statements.length),
          at === 0 ? '' : `**${saved(all[0], statements.length)}**`,
          cpu('postgres'),
          cpu('application'),
          at === 0 ? '' : perRequest(cpuMs.node),
          numberText(median(reads), 1),
          reads.length < MIN_SAMPLES_FOR_P99 ? '' : numberText(p99),
          numberText(median(writes), 1),
        ];
      });
    }),
  );
  return markdownTable(head, rows);
}

function statementsTable(
  results: readonly Result[],
  variants: readonly Variant[],
  situation: Situation,
): string {
  type Cell = (own: Measurement, plain: Measurement) => string;
  const ours =
    (...purposes: Purpose[]): Cell =>
    ({ statements }) =>
      numberText(countOf(statements, ...purposes));
  const both =
    (cell: Cell): Cell =>
    (own, plain) =>
      `${cell(plain, plain)} → ${cell(own, plain)}`;
  const apart =
    (...purposes: Purpose[]): Cell =>
    (own, plain) =>
      purposes.map((one) => ours(one)(own, plain)).join('; ');
  const cells: Record<string, Cell> = {
    Requests: ({ latenciesMs }) => numberText(latenciesMs.reads.length + latenciesMs.writes.length),
    'Reads outside of transactions': both(ours('read')),
    'of these, with an unchanged result': both(({ needless }) => numberText(needless.size)),
    'Reads in transactions': both(ours('read in a transaction')),
    'Writes, `BEGIN`, `COMMIT` and `SET`': both(ours('write')),
    'Nuthatch: marks; snapshots': apart('mark', 'snapshot'),
    'Nuthatch: checks of definitions; status polls': apart('check', 'poll'),
    'Nuthatch: session questions; probes; analyses': apart('question', 'probe', 'analysis'),
    '**All statements**': both(({ statements }) => numberText(statements.length)),
    '**Saved, net**': (own, plain) => `**${saved(plain, own.statements.length)}**`,
    'Best possible': (_, plain) => saved(plain, plain.statements.length - plain.needless.size),
  };
  const columns = results.flatMap((result) =>
    variants.slice(1).map(({ title }, at) => ({ result, title, at: at + 1 })),
  );
  const rows = Object.entries(cells).map(([label, cell]) => [
    label,
    ...columns.map(({ result, at }) => {
      const all = result.measurements.get(situation) as Measurement[];
      return cell(all[at], all[0]);
    }),
  ]);
  const judged = (label: string, pick: (result: Result) => number[]): string[] => [
    label,
    ...columns.map(({ result, at }) =>
      at === 1
        ? pick(result)
            .map((count) => numberText(count))
            .join(' of ')
        : '',
    ),
  ];
  return markdownTable(
    [
      `Without → with the cache, ${situation}`,
      ...columns.map(({ result, title, at }) => titleOf(result) + (at === 1 ? '' : `, ${title}`)),
    ],
    [
      ...rows,
      judged('Stale reads in the whole run', ({ reads }) => [reads.stale, reads.judged]),
      judged("Pages that differ from the twin's", ({ pages }) => [pages.different, pages.compared]),
    ],
  );
}

function idleTable(results: readonly Result[], variants: readonly Variant[]): string {
  const head = [
    'Per second, while idle',
    'statements',
    "of these, Nuthatch's",
    'CPU of PostgreSQL, ms',
    'of the application',
    'of the cache',
  ];
  const rows = results.flatMap((result) =>
    variants.map(({ title }, at) => {
      const { statements, cpuMs, seconds } = (result.measurements.get('idle') as Measurement[])[at];
      const values = [
        statements.length,
        countOf(statements, ...OF_LIBRARY),
        cpuMs.postgres,
        cpuMs.application,
        cpuMs.node,
      ];
      return [
        at === 0 ? `**${titleOf(result)}**, ${title}` : title,
        ...values.map((value) => numberText(value / seconds, 1)),
      ];
    }),
  );
  return markdownTable(head, rows);
}

function saved(plain: Measurement, left: number): string {
  return `${numberText(100 * (1 - left / plain.statements.length), 1).replace('-', '−')} %`;
}

function titleOf({ name }: Result): string {
  return name[0].toUpperCase() + name.slice(1);
}

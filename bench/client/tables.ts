/** Tables of docs/benchmarks/client.md from `npm run bench -- client`, and its output on the terminal. */
import { markdownTable } from '../results.js';
import { ratioSpread, type Spread, spread } from '../statistics.js';
import type { Answer, ContenderName, Order, ScenarioName } from './scenarios.js';

/** The rounds of one library. */
export interface Figures {
  readonly scenario: ScenarioName;
  readonly order: Order;
  readonly contender: ContenderName;
  readonly rounds: readonly Answer[];
}

/** A row for each library, with columns for each order of keys. */
export function scenarioTable(figures: readonly Figures[]): string {
  const orders = [...new Set(figures.map(({ order }) => order))];
  const contenders = [...new Set(figures.map(({ contender }) => contender))];
  const columns = (order: Order): string[] => {
    const suffix = orders.length > 1 ? `, ${order}` : '';
    return [`reads/s${suffix}`, 'ratio', 'CPU per read, µs'];
  };
  const row = (contender: ContenderName): string[] => {
    const cells = orders.flatMap((order) => {
      const of = (name: ContenderName) =>
        figures.find((one) => one.order === order && one.contender === name)?.rounds ?? [];
      return rowOf(of('nuthatch'), of(contender), contender === 'nuthatch');
    });
    return [contender, ...cells];
  };
  return markdownTable(['', ...orders.flatMap(columns)], contenders.map(row));
}

function rowOf(ours: readonly Answer[], its: readonly Answer[], isOurs: boolean): string[] {
  const ratio =
    isOurs || ours.length !== its.length ? undefined : ratioSpread(ours.map(perSecond), its.map(perSecond));
  return [
    rate(spread(its.map(perSecond)).median),
    ratio === undefined ? '' : digits(ratio.median),
    spread(its.map(cpuUs)).median.toFixed(2),
  ];
}

/** The output for a library after all its rounds. */
export function figureLine({ scenario, order, contender, rounds }: Figures, ours: readonly Answer[]): string {
  const rates = spread(rounds.map(perSecond));
  const cpu = spread(rounds.map(cpuUs));
  const range = `(${rate(rates.min)}-${rate(rates.max)})`;
  const cpuText = `${cpu.median.toFixed(2)} us (${cpu.min.toFixed(2)}-${cpu.max.toFixed(2)})`;
  const compared =
    contender === 'nuthatch' || ours.length !== rounds.length
      ? ''
      : `ratio ${plain(ratioSpread(ours.map(perSecond), rounds.map(perSecond)))}, ` +
        `CPU ${plain(ratioSpread(ours.map(cpuUs), rounds.map(cpuUs)))}`;
  const where = `${scenario} ${order}`.padEnd(18);
  return `${where} ${contender.padEnd(40)} ${rate(rates.median).padStart(7)}/s ${range.padEnd(17)} ${cpuText.padEnd(24)} ${compared}`;
}

const perSecond = (answer: Answer): number => answer.perSecond;
const cpuUs = (answer: Answer): number => answer.cpuUsPerOperation;

function rate(one: number): string {
  return one >= 1e6 ? `${(one / 1e6).toFixed(1)} M` : `${Math.round(one / 1e3)} k`;
}

function plain({ min, median, max }: Spread): string {
  return `${digits(median)} (${digits(min)}-${digits(max)})`;
}

/** Two decimals, one from 10 on. */
function digits(one: number): string {
  return one.toFixed(one < 10 ? 2 : 1);
}

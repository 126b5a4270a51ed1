/** Tables of docs/benchmarks/client.md from `npm run bench -- client`, and its output on the terminal. */
import { markdownTable } from '../results.js';
import { ratioSpread, type Spread, spread } from '../statistics.js';
import type { Answer, ContenderName, ScenarioName } from './scenarios.js';

/** The rounds of one library. */
export interface Figures {
  readonly scenario: ScenarioName;
  readonly contender: ContenderName;
  readonly rounds: readonly Answer[];
}

/** Returns the table of one scenario, which has a row for each library. */
export function scenarioTable(figures: readonly Figures[]): string {
  const ours = figures.find(({ contender }) => contender === 'nuthatch')?.rounds ?? [];
  return markdownTable(
    ['', 'reads/s', 'ratio', 'CPU per read, µs'],
    figures.map(({ contender, rounds }) => [contender, ...rowOf(ours, rounds, contender === 'nuthatch')]),
  );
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
export function figureLine({ scenario, contender, rounds }: Figures, ours: readonly Answer[]): string {
  const rates = spread(rounds.map(perSecond));
  const cpu = spread(rounds.map(cpuUs));
  const range = `(${rate(rates.min)}-${rate(rates.max)})`;
  const cpuText = `${cpu.median.toFixed(2)} us (${cpu.min.toFixed(2)}-${cpu.max.toFixed(2)})`;
  const compared =
    contender === 'nuthatch' || ours.length !== rounds.length
      ? ''
      : `ratio ${plain(ratioSpread(ours.map(perSecond), rounds.map(perSecond)))}, ` +
        `CPU ${plain(ratioSpread(ours.map(cpuUs), rounds.map(cpuUs)))}`;
  return `${scenario.padEnd(6)} ${contender.padEnd(27)} ${rate(rates.median).padStart(7)}/s ${range.padEnd(17)} ${cpuText.padEnd(24)} ${compared}`;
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

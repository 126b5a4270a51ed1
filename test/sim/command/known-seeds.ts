/** The seeds listed in mutant-seeds.txt and regression-seeds.txt. */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const MUTANT_SEEDS = 'mutant-seeds.txt';

// Compiled files run in dist/test/sim/command.
const pathOf = (file: string): string =>
  fileURLToPath(new URL(`../../../../test/sim/command/${file}`, import.meta.url));
const isComment = (line: string): boolean => line.startsWith('#');
const linesOf = (file: string): string[] => readFileSync(pathOf(file), 'utf8').split('\n');

/** Words of the lines that are no comments. */
function rowsOf(file: string): string[][] {
  const lines = linesOf(file).filter((line) => line !== '' && !isComment(line));
  return lines.map((line) => line.split(/\s+/));
}

/** By mutant: a seed that detects it. */
export function mutantSeeds(): Map<string, number> {
  return new Map(rowsOf(MUTANT_SEEDS).map(([mutant, seed]) => [mutant, Number(seed)]));
}

/** Replaces the list, but not its comments. */
export function saveMutantSeeds(seeds: ReadonlyMap<string, number>): void {
  const comments = linesOf(MUTANT_SEEDS).filter(isComment);
  const rows = [...seeds].map(([mutant, seed]) => `${mutant} ${seed}`);
  writeFileSync(pathOf(MUTANT_SEEDS), `${[...comments, ...rows].join('\n')}\n`);
}

/** Seeds that once failed. */
export function regressionSeedsOf(world: string): number[] {
  return rowsOf('regression-seeds.txt').flatMap(([name, seed]) => (name === world ? [Number(seed)] : []));
}

import { parseArgs } from 'node:util';
import { FAULT_KINDS, type FaultKind, MOVE_MARK } from '../index.js';
import { worldHelp, worldNamed, worldNames } from './experiments.js';

export interface SimArguments {
  readonly world: string;
  readonly from: number;
  readonly seeds: number;
  /** If set, the run ends once this many moves of slots have been committed during faults. */
  readonly moves: number | undefined;
  readonly seconds: number;
  readonly processes: number;
  readonly mutants: readonly string[];
  readonly nodes: number | undefined;
  readonly without: readonly FaultKind[];
  readonly seed: number | undefined;
  readonly faults: readonly string[] | undefined;
  readonly isTraced: boolean;
  readonly isShrunk: boolean;
  readonly isTwice: boolean;
  readonly isMutantTable: boolean;
}

export const help = `npm run tool -- sim [options]

Simulates whole clusters in one process, with faults of the network, the disks, the nodes and the
clocks. A seed determines everything, so it always gives the same run. Checkers watch all events.
Exit code: 0 no violation, 1 a checker found a violation, 2 wrong options. See docs/internals/testing.md.

Many seeds
  --seeds N         number of seeds (default 200; with --mutants 2000 for each at most)
  --moves N         runs seeds of the world resize until N moves of slots have been committed
                    during faults
  --from N          first seed (default 1)
  --seconds N       simulated seconds for each seed (default 60; 180 for resize). The last third,
                    but at most 15 s (25 s for resize), has no faults
  --processes N     number of parallel processes (default 2)
  --world NAME      what to simulate (default ${worldNames[0]}):
${worldHelp.map((line) => `                      ${line}`).join('\n')}
  --mutant NAME     leaves out this rule, so that a checker should find a violation. Can be
                    repeated
  --mutants         leaves out one rule at a time until a seed detects it, and prints a
                    Markdown table. Only the rules of --mutant, if there are any. Begins with
                    the seeds in test/sim/command/mutant-seeds.txt; UPDATE=1 saves those it finds
  --twice           runs each seed twice and compares the traces
  --no-shrink       does not look for a smaller run with the first violation

One seed
  --seed N          runs this seed, and prints its settings and faults
  --trace           also prints every event: time in seconds, node, event, details
  --shrink          looks for a smaller run with the same violation
  --nodes N         number of nodes (default: chosen by the seed)
  --faults A,B      only these faults of the seed, by their ids, such as 12 or won@3; or none
  --without KIND    excludes a kind of fault. Can be repeated

Kinds of faults
  network           cut, clog (messages arrive when it ends), lossy, slow
  nodes             crash, term (SIGTERM), wipe (crash and loss of the disk), restart-many, pause,
                    suspend (the monotonic clock stops), late (ticks are late), hang (of the main
                    thread)
  clocks            jump (of the wall clock), rate
  disks             disk-slow, disk-full, disk-error (one write), flip (a damaged bit, and a crash)

Examples
  npm run tool -- sim --seeds 2000
  npm run tool -- sim --moves 10000
  npm run tool -- sim --world toy --seeds 2000 --mutant no-promise
  npm run tool -- sim --seed 17 --trace | grep -v -e ' tick' | less
`;

/** Throws an error for the user. */
export function readArguments(words: readonly string[]): SimArguments | 'help' {
  const { values } = parseArgs({
    args: [...words],
    options: {
      help: { type: 'boolean', short: 'h', default: false },
      world: { type: 'string' },
      from: { type: 'string', default: '1' },
      seeds: { type: 'string' },
      moves: { type: 'string' },
      seconds: { type: 'string' },
      processes: { type: 'string', default: '2' },
      mutant: { type: 'string', multiple: true, default: [] },
      mutants: { type: 'boolean', default: false },
      nodes: { type: 'string' },
      without: { type: 'string', multiple: true, default: [] },
      seed: { type: 'string' },
      faults: { type: 'string' },
      trace: { type: 'boolean', default: false },
      shrink: { type: 'boolean', default: false },
      'no-shrink': { type: 'boolean', default: false },
      twice: { type: 'boolean', default: false },
    },
  });
  if (values.help) return 'help';
  const countsMoves = values.moves !== undefined;
  const world = worldNamed(values.world ?? (countsMoves ? 'resize' : worldNames[0]));
  if (countsMoves && !world.marks.includes(MOVE_MARK))
    throw new Error(`the world ${world.name} moves no slots: use --moves with --world resize`);
  if (countsMoves && (values.seed !== undefined || values.mutants))
    throw new Error('--moves chooses how many seeds to run: leave out --seed and --mutants');
  for (const name of values.mutant) {
    if (!Object.hasOwn(world.mutants, name)) {
      const names = Object.keys(world.mutants).join(', ');
      throw new Error(`the world ${world.name} has no mutant '${name}': it has ${names}`);
    }
  }
  for (const kind of values.without) {
    if (!(FAULT_KINDS as readonly string[]).includes(kind)) {
      throw new Error(`there is no fault '${kind}': give one of ${FAULT_KINDS.join(', ')}`);
    }
  }
  const isOne = values.seed !== undefined;
  for (const name of ['trace', 'shrink', 'faults'] as const) {
    if (!isOne && values[name]) throw new Error(`--${name} is for one seed: add --seed N`);
  }
  return {
    world: world.name,
    from: count('from', values.from, 0),
    // A seed has many moves on average, so the limit of one seed for each move only ends a run that makes no progress.
    seeds: count('seeds', values.seeds ?? (values.mutants ? '2000' : (values.moves ?? '200')), 1),
    moves: values.moves === undefined ? undefined : count('moves', values.moves, 1),
    seconds: values.seconds === undefined ? world.lengthMs / 1000 : count('seconds', values.seconds, 1),
    processes: count('processes', values.processes, 1),
    mutants: values.mutant,
    nodes: values.nodes === undefined ? undefined : count('nodes', values.nodes, 1),
    without: values.without as FaultKind[],
    seed: values.seed === undefined ? undefined : count('seed', values.seed, 0),
    faults: values.faults?.split(',').filter((id) => id !== 'none'),
    isTraced: values.trace,
    isShrunk: isOne ? values.shrink : !values['no-shrink'],
    isTwice: values.twice,
    isMutantTable: values.mutants,
  };
}

function count(name: string, word: string, least: number): number {
  const value = Number(word);
  if (!Number.isInteger(value) || value < least) {
    throw new Error(`--${name} is ${word}: give a whole number, at least ${least}`);
  }
  return value;
}

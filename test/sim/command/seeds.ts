/** Runs a range of seeds in one or more processes. Each gets a few seeds at a time. */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { FaultKind } from '../index.js';
import { worldNamed } from './experiments.js';
import { mutantSeeds } from './known-seeds.js';
import {
  addOutcome,
  addTally,
  addViolation,
  emptyTally,
  movesIn,
  type SeedViolation,
  type Tally,
} from './tally.js';

const CHUNK_SEEDS = 10;
const PROGRESS_EVERY_MS = 10_000;

/** Plain data, since it is sent to other processes. */
export interface SeedsOptions {
  readonly world: string;
  readonly lengthMs: number;
  readonly mutants: readonly string[];
  readonly without: readonly FaultKind[];
  readonly nodes: number | undefined;
  /** Runs each seed twice; the traces must be equal. */
  readonly isTwice: boolean;
  readonly endsWithViolation: boolean;
  /** If set, no further seeds are started once this many moves of slots have been committed during faults. */
  readonly moves?: number | undefined;
}

export interface SeedRange {
  readonly from: number;
  /** The first seed after the range. */
  readonly to: number;
}

export function runRange({ from, to }: SeedRange, options: SeedsOptions): Tally {
  const { world, lengthMs, mutants, without, nodes, isTwice, endsWithViolation } = options;
  const { run } = worldNamed(world);
  const tally = emptyTally();
  const cpuBefore = process.cpuUsage();
  for (let seed = from; seed < to && !(endsWithViolation && tally.violated > 0); seed++) {
    const runOptions = { seed, lengthMs, mutants: new Set(mutants), without, nodes, isStrict: true };
    const traced = (): string[] => {
      const lines: string[] = [];
      addOutcome(tally, run({ ...runOptions, trace: (line) => lines.push(line) }));
      return lines;
    };
    if (!isTwice) {
      addOutcome(tally, run(runOptions));
      continue;
    }
    const [first, second] = [traced(), traced()];
    const at = first.findIndex((line, index) => line !== second[index]);
    if (at === -1 && first.length === second.length) continue;
    const words = `the second run differs: '${first[at]}' became '${second[at]}'`;
    addViolation(tally, { seed, checker: 'same-trace', words, atMs: 0 });
  }
  const cpu = process.cpuUsage(cpuBefore);
  tally.cpuMs = (cpu.user + cpu.system) / 1000;
  return tally;
}

export async function runSeeds(
  range: SeedRange,
  options: SeedsOptions,
  processes: number,
  print: (line: string) => void,
): Promise<Tally> {
  const sum = emptyTally();
  let next = range.from;
  let printedMs = performance.now();
  const take = (): WorkerQuestion | undefined => {
    if (next >= range.to || (options.endsWithViolation && sum.violated > 0)) return undefined;
    if (options.moves !== undefined && movesIn(sum) >= options.moves) return undefined;
    const chunk = { from: next, to: Math.min(range.to, next + CHUNK_SEEDS) };
    next = chunk.to;
    return { chunk, options };
  };
  const done = (part: Tally): void => {
    addTally(sum, part);
    if (performance.now() - printedMs < PROGRESS_EVERY_MS) return;
    printedMs = performance.now();
    const count = range.to - range.from;
    const progress =
      options.moves === undefined
        ? `${sum.seeds} of ${options.isTwice ? 2 * count : count} seeds`
        : `${movesIn(sum)} of ${options.moves} moves`;
    const latest = sum.violations.at(-1);
    print(`  ${progress}, ${sum.violated} violations${latest ? `, such as in seed ${latest.seed}` : ''}`);
  };
  await runAll(Math.min(processes, Math.ceil((range.to - range.from) / CHUNK_SEEDS)), take, done);
  sum.violations.sort((a, b) => a.seed - b.seed);
  return sum;
}

/**
 * Runs seeds with each mutant until its first violation: the known seed that detects it, then the range. `found` is
 * called in the order of `mutants`.
 */
export async function runMutants(
  mutants: readonly string[],
  range: SeedRange,
  options: SeedsOptions,
  processes: number,
  found: (mutant: string, violation: SeedViolation | undefined) => void,
): Promise<void> {
  const known = mutantSeeds();
  const questionOf = (mutant: string, chunk: SeedRange): WorkerQuestion => ({
    chunk,
    options: { ...options, mutants: [mutant], endsWithViolation: true },
  });
  const open = mutants.map((mutant) => {
    const seed = known.get(mutant);
    return questionOf(mutant, seed === undefined ? range : { from: seed, to: seed + 1 });
  });
  const results = new Map<string, SeedViolation | undefined>();
  let told = 0;
  await runAll(
    Math.min(processes, mutants.length),
    () => open.shift(),
    ({ violations: [first] }, { chunk, options }) => {
      const [mutant] = options.mutants;
      if (first === undefined && chunk !== range) {
        open.push(questionOf(mutant, range));
        return;
      }
      results.set(mutant, first);
      for (; results.has(mutants[told]); told++) found(mutants[told], results.get(mutants[told]));
    },
  );
}

/** In this process if `processes` is 1. */
async function runAll(
  processes: number,
  take: () => WorkerQuestion | undefined,
  done: (tally: Tally, question: WorkerQuestion) => void,
): Promise<void> {
  const work = async (run: (question: WorkerQuestion) => Tally | Promise<Tally>): Promise<void> => {
    for (let question = take(); question !== undefined; question = take())
      done(await run(question), question);
  };
  if (processes <= 1) return work(({ chunk, options }) => runRange(chunk, options));
  await Promise.all(
    Array.from({ length: processes }, async () => {
      const child = fork(fileURLToPath(new URL('./worker.js', import.meta.url)));
      try {
        await work((question) => ask(child, question));
      } finally {
        child.disconnect();
      }
    }),
  );
}

export interface WorkerQuestion {
  readonly chunk: SeedRange;
  readonly options: SeedsOptions;
}

function ask(child: ChildProcess, question: WorkerQuestion): Promise<Tally> {
  return new Promise((resolve, reject) => {
    const ended = (code: number | null): void =>
      reject(new Error(`a process of the simulator ended with ${code}`));
    child.once('exit', ended);
    child.once('message', (tally) => {
      child.off('exit', ended);
      resolve(tally as Tally);
    });
    child.send(question);
  });
}

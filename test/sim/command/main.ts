/** `npm run tool -- sim`: see `--help`. Exit code 1 for a violation, 2 for wrong arguments. */
import { describeFault, describeSettings, type Outcome, type RunOptions, type ShrunkRun } from '../index.js';
import { help, readArguments, type SimArguments } from './arguments.js';
import { mutantsFoundBy, worldNamed } from './experiments.js';
import { mutantSeeds, saveMutantSeeds } from './known-seeds.js';
import { runMutants, runSeeds, type SeedsOptions } from './seeds.js';
import { describeTally, movesIn, type Tally } from './tally.js';

const SHOWN_VIOLATIONS = 10;

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

// `head` and `less` close the pipe before the end.
process.stdout.on('error', () => process.exit());

/** To stderr, since a program may read the results. */
const printProgress = (line: string): void => {
  process.stderr.write(`${line}\n`);
};

try {
  const read = readArguments(process.argv.slice(2));
  if (read === 'help') process.stdout.write(help);
  else if (read.seed !== undefined) process.exitCode = runOne(read, read.seed);
  else if (read.isMutantTable) process.exitCode = await runMutantTable(read);
  else process.exitCode = await runMany(read);
} catch (error) {
  process.stderr.write(`${(error as Error).message}\nfor all options: npm run tool -- sim --help\n`);
  process.exitCode = 2;
}

/** Single writes would be slow for hundreds of thousands of lines. */
function printLines(lines: readonly string[]): void {
  if (lines.length > 0) process.stdout.write(`${lines.join('\n')}\n`);
}

function optionsOf(args: SimArguments, seed: number): RunOptions {
  return {
    seed,
    lengthMs: args.seconds * 1000,
    mutants: new Set(args.mutants),
    nodes: args.nodes,
    without: args.without,
    chosen: args.faults === undefined ? undefined : new Set(args.faults),
    isStrict: true,
  };
}

function runOne(args: SimArguments, seed: number): number {
  const world = worldNamed(args.world);
  const trace: string[] = [];
  const outcome = world.run({
    ...optionsOf(args, seed),
    trace: args.isTraced ? (line) => trace.push(line) : undefined,
  });
  printLines(trace);
  printLines(describeOutcome(outcome));
  if (outcome.violation === undefined) {
    print('passed');
    return 0;
  }
  if (outcome.violation.stack !== undefined) print(outcome.violation.stack);
  if (args.isShrunk) printLines(describeShrunk(args, world.shrink(optionsOf(args, seed))));
  print(`FAILED: ${outcome.violation.checker}: ${outcome.violation.words}`);
  return 1;
}

async function runMany(args: SimArguments): Promise<number> {
  const world = worldNamed(args.world);
  const to = args.from + args.seeds;
  const without = args.mutants.length > 0 ? ` without ${args.mutants.join(', ')}` : '';
  const end = args.moves === undefined ? `to ${to - 1}` : `and up until ${args.moves} moves`;
  print(`${world.name}${without}: seeds ${args.from} ${end}, ${args.seconds} simulated seconds each`);
  const startMs = performance.now();
  const tally = await runSeeds(
    { from: args.from, to },
    seedsOptions(args, false),
    args.processes,
    printProgress,
  );
  printLines(describeTally(tally, world.marks));
  print(`took ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  if (args.moves !== undefined) {
    const cpu = `${(tally.cpuMs / 1000).toFixed(1)} s of CPU time`;
    print(`${movesIn(tally)} moves during faults, ${tally.violated} violations, ${cpu}`);
    if (tally.violated === 0 && movesIn(tally) < args.moves) {
      print(`FAILED: the seeds ended before ${args.moves} moves`);
      return 1;
    }
  }
  if (tally.violated === 0) {
    print('passed: no violation');
    return 0;
  }
  printLines(describeViolations(tally));
  const [first] = tally.violations;
  if (args.isShrunk && first.checker !== 'same-trace') {
    print(`looking for a smaller run with the failure of seed ${first.seed}`);
    printLines(describeShrunk(args, world.shrink(optionsOf(args, first.seed))));
  }
  print(`FAILED: ${tally.violated} ${tally.violated === 1 ? 'violation' : 'violations'}`);
  return 1;
}

async function runMutantTable(args: SimArguments): Promise<number> {
  const world = worldNamed(args.world);
  let missed = 0;
  const row = (mutant: string, seed: number | string, found: string): void =>
    print(`| \`${mutant}\` | ${world.mutants[mutant]?.rule ?? ''} | ${seed} | ${found} |`);
  print('| mutant | rule that it leaves out | seed that detects it | checker |\n|---|---|---:|---|');
  const all = mutantsFoundBy(world);
  const mutants = args.mutants.length > 0 ? args.mutants : all;
  const range = { from: args.from, to: args.from + args.seeds };
  const seeds = mutantSeeds();
  await runMutants(mutants, range, seedsOptions(args, true), args.processes, (mutant, first) => {
    if (first === undefined) missed++;
    else seeds.set(mutant, first.seed);
    row(mutant, first?.seed ?? '', first === undefined ? 'none' : `${first.checker}: ${first.words}`);
  });
  if (mutants === all)
    for (const [mutant, why] of Object.entries(world.unnoticed))
      row(mutant, '', `no seed detects it: ${why}`);
  if (process.env['UPDATE'] === '1') saveMutantSeeds(seeds);
  print(missed === 0 ? 'passed: each mutant was detected' : `FAILED: ${missed} mutants were not detected`);
  return missed === 0 ? 0 : 1;
}

function seedsOptions(args: SimArguments, endsWithViolation: boolean): SeedsOptions {
  const { world, seconds, mutants, without, nodes, isTwice, moves } = args;
  return { world, lengthMs: seconds * 1000, mutants, without, nodes, isTwice, endsWithViolation, moves };
}

function describeOutcome({ seed, settings, simulatedMs, events, marks, faults }: Outcome): string[] {
  const names = (host: number): string =>
    host < settings.nodes ? `n${host + 1}` : `c${host - settings.nodes + 1}`;
  const hostList = { nodes: settings.nodes, hosts: settings.nodes + settings.clients, nameOf: names };
  return [
    `seed ${seed}: ${(simulatedMs / 1000).toFixed(3)} simulated seconds, ${events.toLocaleString('en')} events`,
    ...describeSettings(settings),
    ...faults.map(
      (fault) => `  fault ${fault.id} at ${Math.round(fault.atMs)} ms: ${describeFault(fault, hostList)}`,
    ),
    `marks reached: ${[...marks].map(([name, count]) => `${name} ${count}`).join(', ') || 'none'}`,
  ];
}

function describeViolations({ violations, violated }: Tally): string[] {
  const shown = violations.slice(0, SHOWN_VIOLATIONS);
  const lines = shown.map(
    ({ seed, checker, words, atMs }) => `  seed ${seed} at ${atMs} ms, ${checker}: ${words}`,
  );
  return violated > shown.length ? [...lines, `  and ${violated - shown.length} more`] : lines;
}

function describeShrunk(args: SimArguments, { options, outcome, runs }: ShrunkRun): string[] {
  const words = [`--world ${args.world} --seed ${options.seed} --seconds ${options.lengthMs / 1000}`];
  if (options.nodes !== undefined) words.push(`--nodes ${options.nodes}`);
  for (const mutant of args.mutants) words.push(`--mutant ${mutant}`);
  for (const kind of args.without) words.push(`--without ${kind}`);
  if (options.chosen !== undefined) words.push(`--faults ${[...options.chosen].join(',') || 'none'}`);
  return [
    `the smallest run with this failure, of ${runs} tried: ${outcome.settings.nodes} nodes, ${outcome.faults.length} faults, ` +
      `${((outcome.violation?.atMs ?? 0) / 1000).toFixed(3)} simulated seconds`,
    `  npm run tool -- sim ${words.join(' ')} --trace`,
  ];
}

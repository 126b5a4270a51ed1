/**
 * Runs an experiment from one seed. In some seeds a single fault lasts for a while after all others have ended:
 *
 *   0 ──────── faults ──────── one fault ──────── no faults ──────── end
 *
 * The same seed and options give the same outcome. Any exception ends the run and becomes its violation.
 */
import { assert } from '#layers/base';
import { AimedFaults, ScriptedFaults } from './aimed-faults.js';
import { Violation } from './checker.js';
import { drawLastingFault, drawPlan, type Fault, type HostList } from './faults.js';
import { withMachineRestarts } from './machines.js';
import { withMutants } from './mutants/mutants.js';
import { Nemesis } from './nemesis.js';
import { Observers } from './observers.js';
import type { Experiment } from './program.js';
import { chance, stream } from './random-streams.js';
import { drawSettings, type Overrides, type Settings } from './settings.js';
import type { TraceSink } from './trace.js';
import { World } from './world.js';

/** The time without faults, if a run is three times as long. */
const HEALED_MS = 15_000;
/** The time with a single fault. */
const ONE_FAULT_MS = 15_000;
const ONE_FAULT_SEEDS = 0.3;
/** The time without faults before the single one. */
const ALL_UP_MS = 1_500;

export interface RunOptions extends Overrides {
  readonly seed: number;
  /** Simulated. */
  readonly lengthMs: number;
  /** The ids of the faults that may happen; by default all. */
  readonly chosen?: ReadonlySet<string> | undefined;
  /** Rules to leave out, by name. */
  readonly mutants?: ReadonlySet<string> | undefined;
  readonly trace?: TraceSink | undefined;
  /** The kinds of lines in the trace; by default all. */
  readonly traced?: ReadonlySet<string> | undefined;
  /** Freezes messages and states, so that a host that changes them throws. */
  readonly isStrict?: boolean | undefined;
}

/** For scenarios. */
export interface ScriptedRun extends RunOptions {
  readonly settings: Settings;
  readonly faults: readonly Fault[];
  /** Their ids are marks, such as 'won@3'. */
  readonly faultsAtMarks: readonly Fault[];
  readonly healAtMs: number;
}

export interface RunViolation {
  /** 'program' if no checker threw. */
  readonly checker: string;
  readonly words: string;
  readonly atMs: number;
  /** Except for violations of checkers. */
  readonly stack?: string;
}

export interface Outcome {
  readonly seed: number;
  readonly settings: Settings;
  readonly simulatedMs: number;
  readonly events: number;
  readonly fingerprint: number;
  readonly marks: ReadonlyMap<string, number>;
  readonly faults: readonly Fault[];
  readonly violation?: RunViolation;
}

export function healAtMs(lengthMs: number, healedMs = HEALED_MS): number {
  return lengthMs - Math.min(healedMs, Math.floor(lengthMs / 3));
}

export function runSeed<M, D, F>(experiment: Experiment<M, D, F>, options: RunOptions): Outcome {
  const drawn = drawSettings(options.seed, experiment, options);
  const settings = experiment.adapt?.(drawn) ?? drawn;
  return runWithMutants(
    experiment,
    options,
    settings,
    healAtMs(options.lengthMs, experiment.healedMs),
    undefined,
  );
}

export function runScript<M, D, F>(experiment: Experiment<M, D, F>, script: ScriptedRun): Outcome {
  return runWithMutants(experiment, script, script.settings, script.healAtMs, script);
}

/** n1, n2 ... */
export function namesOf(letter: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${letter}${index + 1}`);
}

function runWithMutants<M, D, F>(...args: Parameters<typeof run<M, D, F>>): Outcome {
  const [{ mutants }, options] = args;
  return withMutants(
    [...(options.mutants ?? [])].map((name) => {
      const found = mutants[name];
      assert(found !== undefined, `there is no mutant '${name}'`);
      return found;
    }),
    () => run(...args),
  );
}

function run<M, D, F>(
  experiment: Experiment<M, D, F>,
  options: RunOptions,
  settings: Settings,
  healMs: number,
  script: ScriptedRun | undefined,
): Outcome {
  const { seed, lengthMs, chosen } = options;
  const nodes = namesOf('n', settings.nodes);
  const clients = namesOf('c', settings.clients);
  const names = [...nodes, ...clients];
  const random = stream(seed, 'experiment');
  const { program, checkers, maxLostDisks, clientsFail, onHeal } = experiment.begin({
    nodes,
    clients,
    zones: settings.zones,
    machines: settings.machines,
    leaseMs: settings.leaseMs,
    random,
  });
  const observers = new Observers(checkers, options.trace, options.traced);
  const hostList: HostList = {
    nodes: nodes.length,
    hosts: names.length,
    clientsFail: clientsFail ?? false,
    nameOf: (host) => names[host],
  };
  const aim =
    script === undefined
      ? new AimedFaults(seed, settings, experiment.aimsAt)
      : new ScriptedFaults(script.faultsAtMarks);
  const limits = {
    maxActive: script === undefined ? settings.maxActive : Number.POSITIVE_INFINITY,
    maxLostDisks,
    chosen,
  };
  const nemesis = new Nemesis<M, D, F>(hostList, aim, limits, observers, stream(seed, 'nemesis'));
  const world = new World(program, { nodes, clients }, observers, nemesis, {
    seed,
    settings,
    tickMs: experiment.tickMs,
    isStrict: options.isStrict ?? false,
  });
  nemesis.begin(
    world,
    script?.faults ??
      withMachineRestarts(drawPlan(stream(seed, 'plan'), settings, hostList, healMs), settings),
  );
  let violation: RunViolation | undefined;
  try {
    const starts = stream(seed, 'starts');
    for (const host of world.hosts) world.startAt(host, starts.below(experiment.tickMs * 1000));
    const last = script === undefined ? drawLastFault(options, hostList, healMs) : undefined;
    if (last !== undefined) {
      world.runUntil((last.atMs - ALL_UP_MS) * 1000);
      nemesis.heal();
      world.runUntil(last.atMs * 1000);
      nemesis.strikeLast(last);
      observers.lastFault(last.atMs);
    }
    world.runUntil(healMs * 1000);
    nemesis.heal();
    onHeal?.();
    observers.healed(healMs);
    world.runUntil(lengthMs * 1000);
    observers.ended(lengthMs);
    observers.trace(world.nowUs, '-', 'end');
  } catch (error) {
    violation = violationOf(error, observers.asked, world.nowUs / 1000);
    observers.trace(world.nowUs, '-', 'VIOLATED', `${violation.checker}: ${violation.words}`);
  }
  return {
    seed,
    settings,
    simulatedMs: world.nowUs / 1000,
    events: world.events,
    fingerprint: world.fingerprint,
    marks: observers.marks,
    faults: nemesis.begun,
    ...(violation === undefined ? {} : { violation }),
  };
}

function drawLastFault({ seed, without }: RunOptions, hostList: HostList, healMs: number): Fault | undefined {
  const random = stream(seed, 'last fault');
  const atMs = healMs - ONE_FAULT_MS;
  if (atMs < ONE_FAULT_MS || !chance(random, ONE_FAULT_SEEDS)) return undefined;
  return drawLastingFault(random, without ?? [], hostList, { id: 'last', atMs, durationMs: ONE_FAULT_MS });
}

function violationOf(error: unknown, asked: string, atMs: number): RunViolation {
  if (error instanceof Violation) return { checker: asked, words: error.message, atMs };
  const words = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  const stack = error instanceof Error ? error.stack : undefined;
  return { checker: 'program', words, atMs, ...(stack === undefined ? {} : { stack }) };
}

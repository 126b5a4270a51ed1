/** The worlds of `npm run tool -- sim`, by name. The first is the default. */
import {
  clusterExperiment,
  type Experiment,
  leasesExperiment,
  leaseToy,
  type Outcome,
  type RunOptions,
  resizeExperiment,
  runSeed,
  type ShrunkRun,
  shrink,
} from '../index.js';

/** An experiment without the types of its messages. */
export interface SimWorld {
  readonly name: string;
  readonly description: string;
  /** The usual length of a run. */
  readonly lengthMs: number;
  readonly mutants: Readonly<Record<string, { readonly rule: string }>>;
  readonly unnoticed: Readonly<Record<string, string>>;
  readonly marks: readonly string[];
  run(options: RunOptions): Outcome;
  shrink(options: RunOptions): ShrunkRun;
}

function world<M, D, F>(experiment: Experiment<M, D, F>): SimWorld {
  const { name, description, lengthMs = 60_000, mutants, unnoticed = {}, marks } = experiment;
  return {
    name,
    description,
    lengthMs,
    mutants,
    unnoticed,
    marks,
    run: (options) => runSeed(experiment, options),
    shrink: (options) => shrink(experiment, options),
  };
}

const worlds: readonly SimWorld[] = [
  world(clusterExperiment),
  world(resizeExperiment),
  world(leasesExperiment),
  world(leaseToy),
];

export const worldNames: readonly string[] = worlds.map(({ name }) => name);

/** A line for each world. */
export const worldHelp: readonly string[] = worlds.map(
  ({ name, description }) => `${name.padEnd(9)}${description}`,
);

export function worldNamed(name: string): SimWorld {
  const found = worlds.find((one) => one.name === name);
  if (found === undefined)
    throw new Error(`there is no world '${name}': give one of ${worldNames.join(', ')}`);
  return found;
}

/** The mutants that some seed detects. */
export function mutantsFoundBy({ mutants, unnoticed }: SimWorld): readonly string[] {
  return Object.keys(mutants).filter((name) => !Object.hasOwn(unnoticed, name));
}

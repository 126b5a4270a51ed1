/**
 * Reduces a failing run to fewer nodes, less time and only the faults that it needs. The same checker must fail.
 *
 * Faults are removed by kind, then in halves, quarters and so on. The remaining ones do not change, since a fault
 * depends only on the seed and its id.
 *
 * Source: A. Zeller and R. Hildebrandt, Simplifying and Isolating Failure-Inducing Input (2002).
 */
import { assert } from '#layers/base';
import type { Experiment } from './program.js';
import { type Outcome, type RunOptions, runSeed } from './run.js';

const MAX_RUNS = 400;
const SHORTER = [0.25, 0.5, 0.75];

export interface ShrunkRun {
  readonly options: RunOptions;
  readonly outcome: Outcome;
  readonly runs: number;
}

/** `options`: of a run that fails. */
export function shrink<M, D, F>(experiment: Experiment<M, D, F>, options: RunOptions): ShrunkRun {
  const shrinker = new Shrinker(experiment, options);
  shrinker.nodes();
  shrinker.length();
  shrinker.faults();
  // It may fail earlier now.
  shrinker.length();
  return shrinker.result();
}

class Shrinker<M, D, F> {
  readonly #experiment: Experiment<M, D, F>;
  readonly #checker: string;
  #options: RunOptions;
  #outcome: Outcome;
  #runs = 1;

  constructor(experiment: Experiment<M, D, F>, options: RunOptions) {
    this.#experiment = experiment;
    this.#options = { ...options, trace: undefined };
    this.#outcome = runSeed(experiment, this.#options);
    const { violation } = this.#outcome;
    assert(violation !== undefined, `seed ${options.seed} does not fail, so there is nothing to shrink`);
    this.#checker = violation.checker;
  }

  nodes(): void {
    for (let nodes = this.#experiment.nodes.least; nodes < this.#outcome.settings.nodes; nodes++) {
      if (this.#try({ nodes })) return;
    }
  }

  /** In whole seconds, as on the command line. */
  length(): void {
    const { lengthMs } = this.#options;
    for (const part of SHORTER) {
      const seconds = Math.ceil((lengthMs * part) / 1000);
      if (seconds * 1000 < lengthMs && this.#try({ lengthMs: seconds * 1000 })) return;
    }
  }

  faults(): void {
    let kept = this.#outcome.faults.map(({ id }) => id);
    if (!this.#try({ chosen: new Set(kept) })) return;
    for (const kind of new Set(this.#outcome.faults.map((fault) => fault.kind))) {
      const others = this.#outcome.faults.filter((fault) => fault.kind !== kind).map(({ id }) => id);
      if (this.#try({ chosen: new Set(others) })) kept = others;
    }
    for (let size = Math.ceil(kept.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
      for (let at = 0; at < kept.length; ) {
        const others = kept.toSpliced(at, size);
        if (this.#try({ chosen: new Set(others) })) kept = others;
        else at += size;
      }
    }
  }

  result(): ShrunkRun {
    return { options: this.#options, outcome: this.#outcome, runs: this.#runs };
  }

  #try(change: Partial<RunOptions>): boolean {
    if (this.#runs >= MAX_RUNS) return false;
    this.#runs++;
    const options = { ...this.#options, ...change };
    const outcome = runSeed(this.#experiment, options);
    if (outcome.violation?.checker !== this.#checker) return false;
    this.#options = options;
    this.#outcome = outcome;
    return true;
  }
}

/** Collects the counts and failures of the soak test, and writes its timeline to a file. */
import { appendFileSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nowMs } from './judge.js';

/** This many failures of each kind are described per fault, so that an early flood hides no later finding. */
const DESCRIBED_FAILURES = 2;

export class Journal {
  readonly zeroMs = nowMs();
  readonly directory = mkdtempSync(join(tmpdir(), 'nuthatch-soak-'));
  readonly counts = new Map<string, number>();
  readonly #failuresInPhase = new Map<string, number>();
  #phase = '';

  readonly count = (name: string, by = 1): void => {
    this.counts.set(name, (this.counts.get(name) ?? 0) + by);
  };

  readonly fail = (kind: string, describe: () => string): void => {
    this.count(`Failures, ${kind}`);
    const earlier = this.#failuresInPhase.get(kind) ?? 0;
    this.#failuresInPhase.set(kind, earlier + 1);
    if (earlier < DESCRIBED_FAILURES)
      this.print(`FAILED: ${kind} (latest phase: ${this.#phase}). ${describe()}`);
  };

  /** Returns the sum of the counts whose names start with the prefix. */
  total(prefix: string): number {
    return [...this.counts].reduce((sum, [name, count]) => sum + (name.startsWith(prefix) ? count : 0), 0);
  }

  beginPhase(name: string): void {
    this.#phase = name;
    this.#failuresInPhase.clear();
    this.note(`The phase ${name} begins at ${new Date().toISOString()}.`);
  }

  note(text: string): void {
    const seconds = ((nowMs() - this.zeroMs) / 1_000).toFixed(3);
    appendFileSync(join(this.directory, 'timeline.log'), `${seconds} s  ${text}\n`);
  }

  print(text: string): void {
    this.note(text);
    process.stdout.write(`${text}\n`);
  }
}

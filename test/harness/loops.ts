/** Repeats checks in the background, side by side, while a test changes the cluster that they use. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { becomesTrue } from './eventually.js';

/** The pause between two rounds is far shorter than a step of a move, so every loop runs into every step. */
const PAUSE_MS = 25;

export class Loops {
  readonly #loops: { readonly name: string; rounds: number }[] = [];
  readonly #failures: string[] = [];
  #isStopped = false;

  /** Calls `round` with the numbers 1, 2 and so on, until it fails or the loops are stopped. */
  repeat(name: string, round: (number: number) => Promise<void>): void {
    const loop = { name, rounds: 0 };
    const run = async (): Promise<void> => {
      for (; !this.#isStopped; await sleep(PAUSE_MS)) {
        await round(loop.rounds + 1);
        loop.rounds++;
      }
    };
    run().catch((error: unknown) => {
      this.#failures.push(`${name} failed in round ${loop.rounds + 1}: ${inspect(error)}`);
    });
    this.#loops.push(loop);
  }

  /** Waits until every loop has completed a round that began after this call. Rejects if any round has failed. */
  async check(): Promise<void> {
    const goals = this.#loops.map(({ rounds }) => rounds + 2);
    const stuck = () => this.#loops.filter(({ rounds }, i) => rounds < goals[i]).map(({ name }) => name);
    await becomesTrue(() => this.#failures.length > 0 || stuck().length === 0, { intervalMs: PAUSE_MS });
    assert.ok(this.#failures.length === 0, this.#failures.join('\n'));
    assert.deepEqual(stuck(), [], `These loops make no progress: ${stuck().join(', ')}`);
  }

  /** Starts no further rounds. It does not wait for those in progress, because a faulty client may never finish one. */
  stop(): void {
    this.#isStopped = true;
  }
}

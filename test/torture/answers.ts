/**
 * Records for each read in a cluster how old it may be: whether a primary with its lease answered, and if not, for how
 * long the answer may lack acknowledged changes. The cache does not report this per read, so it is recorded between the
 * cache and its engine.
 *
 *   read begins ── answer, under the lease ──────────────────────> 0
 *              └── answer without it: `staleMs` ─────────────────> the largest of them
 *              └── no node answers, the loader runs ─────────────> Infinity, also for callers that join it
 *
 * Simultaneous reads of one key are not distinguished: an answer to one counts for all.
 */
import type { Answer } from '#src/engines/drivers/answer.js';
import type { ReadHandler, ReadMode } from '#src/engines/drivers/engine.js';
import { NuthatchDriver } from '#src/engines/drivers/nuthatch/nuthatch-driver.js';
import { ClusterRouter } from '#src/engines/routing/cluster/cluster-router.js';

export interface Heard {
  staleMs: number;
  /** True if this process was already reading the key when the read began. */
  readonly mayHaveJoined: boolean;
}

export class Answers {
  readonly #underWay = new Map<string, Set<Heard>>();
  /** By key: no node has answered the last read. */
  readonly #unanswered = new Set<string>();
  /** Current values that replicas have returned. */
  fromReplicas = 0;

  /** Records all engines of this process from now on. */
  listen(): void {
    const { read } = ClusterRouter.prototype;
    this.#countReplicas();
    const heard = (key: string, staleMs: number): void => this.#hear(key, staleMs);
    ClusterRouter.prototype.read = function <R>(
      this: ClusterRouter,
      key: string,
      mode: ReadMode,
      deadlineMs: number,
      reading: ReadHandler<R>,
    ): Promise<R> {
      const onAnswer = (answer: Answer): R | Promise<R> => {
        heard(key, answer.staleMs ?? 0);
        return reading.onAnswer(answer);
      };
      const onError = (error: unknown): R | Promise<R> => {
        heard(key, Number.POSITIVE_INFINITY);
        return reading.onError(error);
      };
      return read.call(this, key, mode, deadlineMs, { onAnswer, onError }) as Promise<R>;
    };
  }

  #countReplicas(): void {
    const { read } = NuthatchDriver.prototype;
    const count = (): void => void this.fromReplicas++;
    NuthatchDriver.prototype.read = function <R>(
      this: NuthatchDriver,
      key: string,
      mode: ReadMode,
      deadlineMs: number,
      reading: ReadHandler<R>,
    ): Promise<R> {
      const onAnswer = (answer: Answer): R | Promise<R> => {
        if (answer.status === 'hit' && answer.staleMs === undefined) count();
        return reading.onAnswer(answer);
      };
      const counted = { onAnswer, onError: (error: unknown) => reading.onError(error) };
      return read.call(this, key, mode, deadlineMs, mode === 'copy' ? counted : reading) as Promise<R>;
    };
  }

  begins(key: string): Heard {
    const all = this.#underWay.get(key);
    const staleMs = this.#unanswered.has(key) ? Number.POSITIVE_INFINITY : 0;
    const heard = { staleMs, mayHaveJoined: (all?.size ?? 0) > 0 };
    if (all === undefined) this.#underWay.set(key, new Set([heard]));
    else all.add(heard);
    return heard;
  }

  ends(key: string, heard: Heard): void {
    this.#underWay.get(key)?.delete(heard);
  }

  #hear(key: string, staleMs: number): void {
    if (staleMs === Number.POSITIVE_INFINITY) this.#unanswered.add(key);
    else this.#unanswered.delete(key);
    for (const heard of this.#underWay.get(key) ?? []) heard.staleMs = Math.max(heard.staleMs, staleMs);
  }
}

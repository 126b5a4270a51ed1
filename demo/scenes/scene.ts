/** A scene of the client library. */
import type { Outcome } from './application.js';
import type { Stage, StageOptions } from './stage.js';

export interface Scene {
  readonly title: string;
  /** Explains the scene in two or three lines. */
  readonly story: string;
  readonly stage: StageOptions;
  /** Adds the column `defaults`, in which Nuthatch has its default options instead of those in `stage`. */
  readonly comparesDefaults?: boolean;
  /** Runs before the clock starts. */
  prepare?(stage: Stage): Promise<void>;
  play(stage: Stage): Promise<Facts>;
}

/** Results by name, in order. They are counts, or times if the name ends with "ms". */
export type Facts = Readonly<Record<string, number>>;

export function errorsOf({ errors }: Outcome): number {
  return Object.values(errors).reduce((sum, count) => sum + count, 0);
}

export function seconds(ms: number): string {
  return ms < 1000 ? `${ms.toFixed(0)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Nodes that cannot be reached. Engines report each attempt; the application gets an event when a node becomes
 * unreachable or is back.
 */

import { ClientError } from '../errors.js';
import { warnOnce } from '../warnings.js';

export class UnreachableNodes {
  readonly #problems = new Map<string | undefined, Error>();
  #wasReached = false;

  /** Undefined: the cache as a whole. */
  get nodes(): readonly (string | undefined)[] {
    return [...this.#problems.keys()];
  }

  /**
   * Notes an attempt to reach a node (undefined: any). If its state has changed, `emit` is called, which returns
   * whether anybody listens. If nobody does, and no node was reached yet, `warn` is called.
   */
  note(
    node: string | undefined,
    problem: Error | undefined,
    emit: () => boolean,
    warn: (problem: Error) => void,
  ): void {
    if (!this.#hasChanged(node, problem) || emit()) return;
    if (problem !== undefined && !this.#wasReached) warn(problem);
  }

  #hasChanged(node: string | undefined, problem: Error | undefined): boolean {
    if (problem === undefined) {
      this.#wasReached = true;
      return this.#problems.delete(node);
    }
    const before = this.#problems.get(node);
    this.#problems.set(node, problem);
    return before === undefined || isPassing(before) !== isPassing(problem);
  }
}

/** Once per process: everything works without a cache, so a wrong address would go unnoticed. */
export function warnUnreachable(problem: Error): void {
  warnOnce({
    code: 'UNREACHABLE',
    message: `The cache cannot be reached, so reads go to the database: ${problem.message}`,
    detail: "A listener of the cache's event `reachable` or `cacheError` takes the place of this warning.",
  });
}

function isPassing(problem: Error): boolean {
  return !(problem instanceof ClientError) || problem.retryable;
}

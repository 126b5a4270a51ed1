/**
 * Remembers which nodes are unreachable. Engines report every connection attempt, but the application receives an event
 * only when a node becomes unreachable or comes back.
 */

import { ClientError } from '../errors.js';
import { warnOnce } from '../warnings.js';

export class UnreachableNodes {
  readonly #problems = new Map<string | undefined, Error>();
  #wasReached = false;

  /** The addresses of the unreachable nodes. An undefined entry stands for the cache as a whole. */
  get nodes(): readonly (string | undefined)[] {
    return [...this.#problems.keys()];
  }

  /**
   * Records the outcome of an attempt to reach a node. If the node's state has changed, this method calls `emit`, which
   * returns whether the event has a listener. If there is no listener and no node has ever been reached, the method
   * also calls `warn`.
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
    return before === undefined || isTemporary(before) !== isTemporary(problem);
  }
}

/**
 * Warns once per process. The application keeps working without a cache, so a wrong address would otherwise go
 * unnoticed.
 */
export function warnUnreachable(problem: Error): void {
  warnOnce({
    code: 'UNREACHABLE',
    message: `The cache cannot be reached, so reads go to the database. ${problem.message}`,
    detail:
      'To handle this yourself and silence the warning, listen for the event `reachable` or `cacheError`.',
  });
}

export function isTemporary(problem: Error): boolean {
  return !(problem instanceof ClientError) || problem.retryable;
}

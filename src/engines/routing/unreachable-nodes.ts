/**
 * Remembers which nodes are unreachable. Engines report every connection attempt, but the application receives an event
 * only when a node becomes unreachable or comes back.
 */

import { WrongNode } from '../connection/node-check.js';
import { ClientError, isTemporary } from '../errors/errors.js';
import { warnOnce } from '../errors/warnings.js';

/** The error for a cluster whose seed has replied, but whose nodes have never been reached at their own addresses. */
export class AnnouncedNodesUnreachable extends ClientError {
  constructor(cause: Error, { hasNatMap }: { readonly hasNatMap: boolean }) {
    const remedy = hasNatMap
      ? 'Check that connection.natMap maps each of them to an address that this process can reach.'
      : 'If the cluster is behind NAT, in Docker or behind a tunnel, set connection.natMap to translate them.';
    const message = `The cluster has answered, but none of the addresses that it announces can be reached. ${remedy} ${cause.message}`;
    super('CONNECT_FAILED', message, { cause });
  }
}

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
   * also calls `warn`. It does the same if the address of a node is unusable.
   */
  note(
    node: string | undefined,
    problem: Error | undefined,
    emit: () => boolean,
    warn: (problem: Error) => void,
  ): void {
    if (!this.#hasChanged(node, problem) || emit()) return;
    if (problem === undefined) return;
    // The reply of a seed sets `#wasReached`, although the cluster may be unusable.
    const isBadAddress = problem instanceof AnnouncedNodesUnreachable || problem instanceof WrongNode;
    if (!this.#wasReached || isBadAddress) warn(problem);
  }

  #hasChanged(node: string | undefined, problem: Error | undefined): boolean {
    if (problem === undefined) {
      this.#wasReached = true;
      return this.#problems.delete(node);
    }
    const before = this.#problems.get(node);
    this.#problems.set(node, problem);
    if (before === undefined || isTemporary(before) !== isTemporary(problem)) return true;
    return problem instanceof WrongNode && !(before instanceof WrongNode);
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

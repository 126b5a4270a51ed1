/**
 * When a version is first known to be committed, all quorums that it needs have it on disk, in that term: of its
 * voters, of those before them, and of the voters of the version from which it was derived.
 */
import { isQuorum, type Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

export class KeptByQuorum implements Checker<ClusterFact> {
  readonly name = 'kept-by-quorum';
  /** By node and term: the newest version on disk. */
  readonly #kept = new Map<string, Map<number, number>>();
  readonly #known = new Map<number, Topology>();

  onFact(fact: ClusterFact, { node }: Moment): void {
    if (fact.kind === 'kept') {
      const versions = this.#kept.get(node) ?? new Map<number, number>();
      this.#kept.set(node, versions);
      versions.set(fact.term, Math.max(fact.version, versions.get(fact.term) ?? 0));
    } else if (fact.kind === 'committed' && !this.#known.has(fact.topology.version)) {
      this.#known.set(fact.topology.version, fact.topology);
      this.#check(fact.term, fact.topology, node);
    }
  }

  #check(term: number, { version, voters, previousVoters }: Topology, node: string): void {
    const base = this.#known.get(version - 1);
    const sets = [voters, previousVoters, ...(base === undefined ? [] : [base.voters, base.previousVoters])];
    const keepers = [...this.#kept].flatMap(([keeper, versions]) =>
      (versions.get(term) ?? 0) >= version ? [keeper] : [],
    );
    if (isQuorum(new Set(keepers), sets)) return;
    throw new Violation(
      `${node} considers version ${version} of term ${term} committed, which was on disk at ${keepers.join(' ') || 'no node'}`,
    );
  }
}

/**
 * A leader is a voter and the only leader of its term. Its accepted topology names voter sets; a quorum of each has
 * voted for it, with the vote on disk.
 */
import { isQuorum, type NodeId } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

export class ElectedByQuorum implements Checker<ClusterFact> {
  readonly name = 'elected-by-quorum';
  /** By node: the voter sets that must agree on its accepted topology. */
  readonly #voterSets = new Map<string, readonly (readonly NodeId[])[]>();
  /** By term and candidate. */
  readonly #votes = new Map<string, Set<NodeId>>();
  readonly #leaders = new Map<number, string>();

  onFact(fact: ClusterFact, { node }: Moment): void {
    if (fact.kind === 'accepts') {
      const { voters, previousVoters } = fact.topology;
      this.#voterSets.set(node, [voters, previousVoters, ...fact.baseVoterSets]);
    } else if (fact.kind === 'voted') {
      const name = `${fact.term} ${fact.candidate}`;
      this.#votes.set(name, (this.#votes.get(name) ?? new Set()).add(node));
    } else if (fact.kind === 'leads') this.#check(fact.term, node);
  }

  #check(term: number, node: string): void {
    const other = this.#leaders.get(term);
    if (other !== undefined) throw new Violation(`${node} leads in term ${term}, and so does ${other}`);
    this.#leaders.set(term, node);
    const sets = this.#voterSets.get(node) ?? [];
    if (!sets.flat().includes(node as NodeId))
      throw new Violation(`${node} leads in term ${term}, but has no vote`);
    const votes = this.#votes.get(`${term} ${node}`) ?? new Set();
    if (isQuorum(votes, sets)) return;
    const words = sets.map((voters) => voters.join(' ')).join(' and ');
    throw new Violation(
      `${node} leads in term ${term} by the votes of ${[...votes].join(' ') || 'no node'}; voters are ${words}`,
    );
  }
}

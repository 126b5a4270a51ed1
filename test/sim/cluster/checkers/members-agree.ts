/**
 * A copy of a collection has the members that the primary had when it wrote that version, whether the copy comes from
 * replication, a full sync or a move. The other checkers see to it that each copy has the right version.
 */
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import type { Write } from '../map-store.js';

export class MembersAgree implements Checker<ClusterFact> {
  readonly name = 'members-agree';
  /** The members of each version. A version has several results if the network has duplicated its request. */
  readonly #results = new Map<Write['value'], string[]>();

  onFact(fact: ClusterFact, { node }: Moment): void {
    if (fact.kind === 'holds' && fact.held !== undefined) {
      for (const collection of fact.collections) this.#check(node, collection);
    } else if (fact.kind === 'wrote' && fact.members !== undefined) {
      if (fact.cause === 'import') this.#check(node, fact);
      else this.#results.set(fact.value, [...(this.#results.get(fact.value) ?? []), fact.members.join()]);
    }
  }

  #check(node: string, { key, value, members = [] }: Write): void {
    const results = this.#results.get(value) ?? [];
    if (!results.includes(members.join()))
      throw new Violation(
        `${node} has the members [${members}] in version ${value} of ${key}, instead of [${results.at(-1)}]`,
      );
  }
}

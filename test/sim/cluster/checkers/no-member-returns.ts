/**
 * Once the removal of a member has been acknowledged, no read under a lease finds that member, and no primary writes to a
 * collection that contains it. Members are unique, so no client adds one again.
 */
import { type Checker, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

export class NoMemberReturns implements Checker<ClusterFact> {
  readonly name = 'no-member-returns';
  readonly #removed = new Set<string>();

  onFact(fact: ClusterFact): void {
    if (fact.kind === 'acknowledged' && fact.change?.removed !== undefined) {
      this.#removed.add(fact.change.removed);
    } else if (fact.kind === 'read' || (fact.kind === 'wrote' && fact.cause === undefined)) {
      const member = fact.members?.find((one) => this.#removed.has(one));
      if (member !== undefined)
        throw new Violation(`${fact.key} has the member ${member}, after its removal was acknowledged`);
    }
  }
}

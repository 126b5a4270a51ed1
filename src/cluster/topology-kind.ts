import { assert } from '../base/index.js';
import {
  applyDiff,
  assertValid,
  changeTopology,
  diffTopologies,
  isRefusal,
  type Topology,
  type TopologyChange,
  type TopologyDiff,
} from '../topology/index.js';
import type { Base } from './consensus/messages.js';
import type { ValueKind } from './consensus/value-kind.js';

export const topologyKind: ValueKind<Topology, TopologyChange, TopologyDiff> = {
  idOf: ({ clusterId }) => clusterId,
  versionOf: ({ version }) => version,
  votersOf: ({ voters, previousVoters }) => [voters, previousVoters],
  nodesOf: ({ nodes }) => nodes.map(({ node }) => node),

  apply(value, changes) {
    let next = value;
    for (const change of changes) {
      const changed = changeTopology(next, change);
      if (isRefusal(changed)) return { value, refused: changed.refused };
      next = changed;
    }
    return { value: { ...next, version: value.version + 1 }, refused: undefined };
  },

  check: assertValid,

  diff: diffTopologies,

  patch(base, diff) {
    const next = applyDiff(base, diff);
    assert(!isRefusal(next), 'a difference is applied to its base');
    return next;
  },
};

/** Each change of voters raises the voterVersion by one. */
export function voterVersionOfBase(next: Topology, { version, voterSets }: Base): number {
  if (version === 0) return next.voterVersion;
  const [voters, previousVoters] = voterSets;
  const isSame =
    voters?.join() === next.voters.join() && previousVoters?.join() === next.previousVoters.join();
  return isSame ? next.voterVersion : next.voterVersion - 1;
}

/** Reports accepted topologies and lease messages to the checkers. */
import type { AgentMessage, AgentState } from '#layers/cluster';
import type { NodeId, NodeLife } from '#layers/topology';
import type { Effects } from '../program.js';
import type { ClusterFact } from './facts.js';
import type { Envelope } from './messages.js';

type ClusterEffects = Effects<Envelope, AgentState, ClusterFact>;
type Accepted = NonNullable<AgentState['accepted']>;

/** Follows the disk of a node. */
export class VoterFacts {
  /** By the number of the write. */
  readonly #keeping = new Map<number, AgentState>();
  #accepted: Accepted | undefined;

  constructor(saved: AgentState | undefined, effects: ClusterEffects) {
    if (saved === undefined) return;
    if (saved.accepted !== undefined) this.#accepts(saved.accepted, effects);
    reportKept(saved, effects);
  }

  keeps(state: AgentState, number: number, effects: ClusterEffects): void {
    const { accepted } = state;
    this.#keeping.set(number, state);
    if (accepted !== undefined && accepted !== this.#accepted) this.#accepts(accepted, effects);
  }

  kept(number: number, effects: ClusterEffects): void {
    const state = this.#keeping.get(number);
    this.#keeping.delete(number);
    if (state !== undefined) reportKept(state, effects);
  }

  #accepts(accepted: Accepted, effects: ClusterEffects): void {
    this.#accepted = accepted;
    const { value: topology, base } = accepted;
    effects.report({ kind: 'accepts', topology, baseVoterSets: base.voterSets });
  }
}

function reportKept({ accepted, term, votedFor }: AgentState, effects: ClusterEffects): void {
  if (accepted !== undefined) effects.report({ kind: 'kept', ...accepted.position });
  if (votedFor !== undefined) effects.report({ kind: 'voted', term, candidate: votedFor });
}

export function reportSaid(body: AgentMessage, effects: ClusterEffects): void {
  if (body.kind === 'lease/heartbeat') effects.report({ kind: 'asks-lease', sentAtMs: body.sentAtMs });
  else if (body.kind === 'lease/answer' && body.isGranted) {
    const { shard, epoch, voterVersion } = body;
    effects.report({ kind: 'promises', shard, epoch, voterVersion });
  } else if (body.kind === 'lease/release') {
    effects.report({ kind: 'released', shard: body.shard, epoch: body.epoch });
  }
}

export function reportHeard(
  voter: NodeId,
  body: AgentMessage,
  self: NodeLife,
  effects: ClusterEffects,
): void {
  // The checker of the lease, which knows who is really alive, finds out whether the notice is true.
  if (body.kind === 'lease/exit' && body.primaryOf) effects.report({ kind: 'released', ...body.primaryOf });
  if (body.kind !== 'lease/answer' || !body.isGranted || body.incarnation !== self.incarnation) return;
  const { shard, epoch, voterVersion, sentAtMs } = body;
  effects.report({ kind: 'was-promised', voter, shard, epoch, voterVersion, sentAtMs });
}

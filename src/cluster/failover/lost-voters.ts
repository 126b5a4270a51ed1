/**
 * Checks the condition for a recovery, as far as one node can: the survivors are no majority, and the other voters are
 * silent. The states of the membership are of no use here, because a lone survivor suspects its own network, and can
 * take minutes to declare the others dead.
 */
import { addressText } from '../../base/index.js';
import { isAfterRecovery, isQuorum, type NodeId, type Refusal, type Topology } from '../../topology/index.js';

/** Every node hears from a running voter several times within this time, even just after its start. */
const SILENCE_MS = 5_000;

export class LostVoters {
  readonly #startedMs: number;
  /** When each voter was last heard. */
  readonly #heardMs = new Map<NodeId, number>();

  constructor(startedMs: number) {
    this.#startedMs = startedMs;
  }

  heard(node: NodeId, accepted: Topology | undefined, nowMs: number): void {
    if (accepted !== undefined && isVoter(node, accepted)) this.#heardMs.set(node, nowMs);
    else this.#heardMs.delete(node);
  }

  whyNotLost(
    survivors: readonly NodeId[],
    accepted: Topology,
    term: number,
    nowMs: number,
  ): Refusal | undefined {
    const { voters, previousVoters, version, nodes } = accepted;
    // If a recovery was begun but never committed, its term keeps even a majority from electing a leader.
    if (isQuorum(new Set(survivors), [voters, previousVoters]) && !isAfterRecovery(term, version))
      return { refused: 'a majority of the voters is running, so the cluster needs no recovery' };
    const running = nodes.find(
      ({ node }) =>
        isVoter(node, accepted) &&
        !survivors.includes(node) &&
        nowMs - (this.#heardMs.get(node) ?? this.#startedMs) < SILENCE_MS,
    );
    return (
      running && {
        refused: `the voter ${addressText(running.host, running.port)} has not been silent for ${SILENCE_MS / 1000} s yet. Make sure that it has stopped, and try again`,
      }
    );
  }
}

function isVoter(node: NodeId, { voters, previousVoters }: Topology): boolean {
  return voters.includes(node) || previousVoters.includes(node);
}

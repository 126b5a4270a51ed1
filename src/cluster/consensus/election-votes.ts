/** The voter's side of a leader election. */
import type { NodeId } from '../../topology/index.js';
import type { RegisterContext, Step } from './consensus-context.js';
import type { PreVote, Vote } from './messages.js';

/** Answers whether this node would vote for the sender, without committing to it. It says no while it has a leader. */
export function answerPreVote<V, C, D, R>(
  context: RegisterContext<V, C, D>,
  from: NodeId,
  { round, accepted }: PreVote,
  hearsLeader: boolean,
  { outbox }: Step<V, C, D, R>,
): void {
  const { voterState, position } = context;
  outbox.send(from, {
    kind: 'register/pre-vote-answer',
    committed: position,
    round,
    term: voterState.term,
    isGranted: !hearsLeader && voterState.canPromise && context.isUpToDate(accepted),
  });
}

/**
 * Answers a request for a vote, and returns whether the candidate got it. The answer is sent once the vote is on disk.
 * Nodes that do not know that they are voters answer too, since the candidate counts only the votes of voters.
 */
export function answerVote<V, C, D, R>(
  context: RegisterContext<V, C, D>,
  from: NodeId,
  { term, accepted }: Vote,
  { outbox }: Step<V, C, D, R>,
): boolean {
  const { voterState, position } = context;
  const mayHaveIt = term === voterState.term && context.isUpToDate(accepted);
  const isGranted = mayHaveIt && voterState.vote(from, outbox);
  const answer = {
    kind: 'register/vote-answer',
    committed: position,
    term: voterState.term,
    isGranted,
  } as const;
  if (isGranted) voterState.sendDurable(from, answer, outbox);
  else outbox.send(from, answer);
  return isGranted;
}

/**
 * The messages of the register. Terms and positions make each of them safe if it is late, repeated or reordered.
 *
 *   election      pre-vote -> pre-vote-answer          would you vote for me? Commits to nothing
 *                 vote -> vote-answer                  one vote in a term
 *   publication   publish -> accepted | needs-whole    the value is on disk
 *                 check -> check-answer                heartbeat; the answer tells what the voter accepted
 *                 outdated                             there is a newer term
 *   commits       fetch -> committed                   the leader also announces commits to all nodes
 *   changes       propose -> outcome                   repeated until answered; other voters forward it to the leader
 *   hand-over     stand                                become leader in my place, at once
 */
import type { NodeId } from '../../topology/index.js';
import type { Position } from './position.js';

export type VoterSets = readonly (readonly NodeId[])[];

/** The value from which another one was derived. */
export interface Base {
  readonly version: number;
  /** A quorum is a majority of each of these and of the value's own; once it is committed, of its own alone. */
  readonly voterSets: VoterSets;
}

/** A value with its place in the history. */
export interface PositionedValue<V> {
  readonly position: Position;
  readonly base: Base;
  readonly value: V;
}

/** Always written as a whole. */
export interface RegisterDisk<V> {
  readonly term: number;
  /** In `term`. */
  readonly votedFor: NodeId | undefined;
  /** Undefined until this node belongs to a cluster. */
  readonly accepted: PositionedValue<V> | undefined;
}

export interface LeaderHint {
  readonly node: NodeId;
  readonly term: number;
}

export type Outcome =
  /** The change is in this version, which is committed. */
  | { readonly kind: 'done'; readonly version: number }
  /** It does not fit this version, and was not applied. */
  | { readonly kind: 'refused'; readonly version: number; readonly why: string }
  /** Nothing was done: ask the leader, or try later. */
  | { readonly kind: 'not-leader'; readonly leader: LeaderHint | undefined }
  /** It may have been committed: read the value, then decide. */
  | { readonly kind: 'unknown'; readonly why: string };

export interface ProposalOutcome {
  /** Returned by `propose`. */
  readonly id: number;
  readonly outcome: Outcome;
}

/** The whole value, or a patch for the committed version `of`. */
export type Content<V, D> =
  | { readonly kind: 'whole'; readonly value: V }
  | { readonly kind: 'patch'; readonly of: number; readonly diff: D };

/**
 * In every message: the newest committed position that the sender knows. A receiver that is behind fetches the value.
 */
interface Committed {
  readonly committed: Position | undefined;
}

export interface PreVote extends Committed {
  readonly kind: 'register/pre-vote';
  /** The sender's attempt. */
  readonly round: number;
  readonly accepted: Position | undefined;
}

export interface PreVoteAnswer extends Committed {
  readonly kind: 'register/pre-vote-answer';
  readonly round: number;
  readonly term: number;
  readonly isGranted: boolean;
}

export interface Vote extends Committed {
  readonly kind: 'register/vote';
  readonly term: number;
  readonly accepted: Position | undefined;
}

export interface VoteAnswer extends Committed {
  readonly kind: 'register/vote-answer';
  readonly term: number;
  readonly isGranted: boolean;
}

export interface Publish<V, D> extends Committed {
  readonly kind: 'register/publish';
  readonly position: Position;
  readonly base: Base;
  readonly content: Content<V, D>;
}

export interface PublishAnswer extends Committed {
  readonly kind: 'register/accepted' | 'register/needs-whole';
  readonly position: Position;
}

export interface Check extends Committed {
  readonly kind: 'register/check';
  readonly term: number;
  readonly number: number;
}

export interface CheckAnswer<R> extends Committed {
  readonly kind: 'register/check-answer';
  readonly term: number;
  readonly number: number;
  /** Accepted and on disk. */
  readonly accepted: Position | undefined;
  /** Received, but may not be accepted yet. */
  readonly held: Position | undefined;
  readonly report: R;
}

export interface Outdated extends Committed {
  readonly kind: 'register/outdated';
  readonly term: number;
}

export interface Fetch extends Committed {
  readonly kind: 'register/fetch';
}

export interface CommitMessage<V, D> extends Committed {
  readonly kind: 'register/committed';
  /** Undefined if the receiver has the value. */
  readonly news: { readonly base: Base; readonly content: Content<V, D> } | undefined;
  readonly leader: LeaderHint | undefined;
}

export interface Propose<C> extends Committed {
  readonly kind: 'register/propose';
  readonly proposer: NodeId;
  /** The proposal is for the leader of this term alone: another one may have decided it already. */
  readonly term: number;
  readonly id: number;
  readonly changes: readonly C[];
}

export interface Answer extends Committed {
  readonly kind: 'register/outcome';
  readonly id: number;
  readonly outcome: Outcome;
}

export interface Stand extends Committed {
  readonly kind: 'register/stand';
  readonly term: number;
}

export type RegisterMessage<V, C, D, R> =
  | PreVote
  | PreVoteAnswer
  | Vote
  | VoteAnswer
  | Publish<V, D>
  | PublishAnswer
  | Check
  | CheckAnswer<R>
  | Outdated
  | Fetch
  | CommitMessage<V, D>
  | Propose<C>
  | Answer
  | Stand;

/** The term that must have begun if this message exists; -1 if it says nothing about terms. */
export function termOf<V, C, D, R>(message: RegisterMessage<V, C, D, R>): number {
  switch (message.kind) {
    case 'register/vote':
    case 'register/vote-answer':
    case 'register/check':
    case 'register/check-answer':
    case 'register/outdated':
    case 'register/stand':
    case 'register/propose':
      return message.term;
    case 'register/publish':
    case 'register/accepted':
    case 'register/needs-whole':
      return message.position.term;
    default:
      return -1;
  }
}

/** The state that the parts of the consensus protocol share. */
import type { RandomSource } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { Outbox } from '../step.js';
import type {
  CommitMessage,
  LeaderHint,
  PositionedValue,
  RegisterDisk,
  RegisterMessage,
} from './messages.js';
import { type ContactTiming, registerTiming } from './options.js';
import { isLater, type Position } from './position.js';
import type { RegisterCallbacks, ValueKind } from './value-kind.js';
import { VoterState } from './voter-state.js';

export interface RegisterParts<V, C, D> {
  readonly self: NodeId;
  readonly kind: ValueKind<V, C, D>;
  readonly random: RandomSource;
  /** The state that was read from disk, or undefined if there was none. */
  readonly saved: RegisterDisk<V> | undefined;
}

/** The time, the callbacks and the outbox of one call. */
export interface Step<V, C, D, R> {
  readonly nowMs: number;
  readonly callbacks: RegisterCallbacks<V, C, R>;
  readonly outbox: Outbox<RegisterMessage<V, C, D, R>, RegisterDisk<V>>;
}

export class RegisterContext<V, C, D> {
  readonly self: NodeId;
  readonly kind: ValueKind<V, C, D>;
  readonly random: RandomSource;
  readonly voterState: VoterState<V>;
  committed: PositionedValue<V> | undefined;
  /** The last committed value that this node has accepted, or that is older than the value it has accepted. */
  adopted: PositionedValue<V> | undefined;
  /** The last known leader. */
  leader: LeaderHint | undefined;
  contactTiming: ContactTiming = registerTiming;

  constructor({ self, kind, random, saved }: RegisterParts<V, C, D>) {
    this.self = self;
    this.kind = kind;
    this.random = random;
    this.voterState = new VoterState(kind, saved);
  }

  get position(): Position | undefined {
    return this.committed?.position;
  }

  /** Returns whether this node is a voter in the value, or was one before a change of voters that is in progress. */
  isVoterOf(value: V): boolean {
    return this.kind.votersOf(value).some((voters) => voters.includes(this.self));
  }

  /** Returns whether a candidate that has accepted this position has everything that may be committed. */
  isUpToDate(accepted: Position | undefined): boolean {
    return !isLater(this.voterState.accepted?.position, accepted);
  }

  /** Returns whether a patch for this version can be applied to the known committed value. */
  canPatch(version: number): boolean {
    return this.position?.version === version;
  }

  electionMs({ electionMinMs, electionMaxMs }: ContactTiming = registerTiming): number {
    return electionMinMs + this.random.below(electionMaxMs - electionMinMs + 1);
  }

  noteLeader(leader: LeaderHint | undefined): void {
    if (leader !== undefined && leader.term > (this.leader?.term ?? -1)) this.leader = leader;
  }

  commitMessage(): CommitMessage<V, D> {
    const { committed } = this;
    return {
      kind: 'register/committed',
      committed: this.position,
      news: committed && { base: committed.base, content: { kind: 'whole', value: committed.value } },
      leader: this.leader,
    };
  }
}

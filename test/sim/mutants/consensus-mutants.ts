/** Mutants of the rules of the consensus protocol. */
import { Acceptor } from '#src/cluster/consensus/acceptor.js';
import { CommitTracker } from '#src/cluster/consensus/commit-tracker.js';
import { EmbeddedRegister } from '#src/cluster/consensus/consensus.js';
import { RegisterContext } from '#src/cluster/consensus/consensus-context.js';
import { PreCandidate } from '#src/cluster/consensus/election-candidate.js';
import { Leader } from '#src/cluster/consensus/leader.js';
import type { PositionedValue } from '#src/cluster/consensus/messages.js';
import { OwnProposals } from '#src/cluster/consensus/own-proposals.js';
import type { Position } from '#src/cluster/consensus/position.js';
import { ProposalQueue } from '#src/cluster/consensus/proposal-queue.js';
import { Electorate } from '#src/cluster/consensus/quorum.js';
import { VoterState } from '#src/cluster/consensus/voter-state.js';
import { always, type Mutants, mutant } from './define-mutant.js';

type Any = unknown;

export const registerMutants: Mutants = {
  'persist-after-answer': mutant(
    'a voter answers only when its state is on disk',
    class extends VoterState<Any> {
      override get durable() {
        return this.accepted?.position;
      }

      override isDurable() {
        return true;
      }
    },
  ),
  'vote-twice': mutant('a voter has one vote per term', always(VoterState, 'hasVoteLeft', true)),
  'ignore-last-accepted': mutant(
    'a candidate that may lack a committed value gets no vote',
    always(RegisterContext, 'isUpToDate', true),
  ),
  'replaced-voters-count': mutant(
    'replaced voters are not needed for later quorums',
    class extends CommitTracker<Any, Any, Any, Any> {
      protected override withoutFormerVoters(positioned: PositionedValue<Any>) {
        return positioned;
      }
    },
  ),
  'accept-older-term': mutant(
    'a leader of an older term is refused',
    always(EmbeddedRegister, 'isOutdated', false),
  ),
  'pending-outlives-term': mutant(
    'a pending value is dropped with its term',
    class extends VoterState<Any> {
      override enterTerm(term: number) {
        const { pending } = this;
        const isNew = super.enterTerm(term);
        this.pending = pending;
        return isNew;
      }
    },
  ),
  'answer-of-any-term': mutant(
    'an acceptance counts only in its own term',
    class extends Leader<Any, Any, Any, Any> {
      protected override isOf({ position }: { readonly position: Position }, accepted: Position | undefined) {
        return accepted?.version === position.version;
      }
    },
  ),
  'no-quorum-of-base': mutant(
    'the voters of the previous value must agree, too',
    class extends VoterState<Any> {
      override electorateOf({ value, base }: Pick<PositionedValue<Any>, 'value' | 'base'>) {
        return super.electorateOf({ value, base: { ...base, voterSets: [] } });
      }
    },
  ),
  'commit-by-one-set': mutant(
    'the old and the new voters must accept a change',
    class extends Electorate {
      override commits(accepted: ReadonlySet<string>) {
        return new Electorate(this.sets.slice(0, 1)).isQuorum(accepted);
      }
    },
  ),
  'elect-by-one-set': mutant(
    'the old and the new voters must elect the leader',
    class extends Electorate {
      override elects(voted: ReadonlySet<string>) {
        return new Electorate(this.sets.slice(0, 1)).isQuorum(voted);
      }
    },
  ),
  'derive-uncommitted': mutant(
    'a change is derived from a committed value',
    class extends Leader<Any, Any, Any, Any> {
      protected override isCommitted(accepted: PositionedValue<Any>) {
        this.context.committed = accepted;
        return true;
      }
    },
  ),
  'no-prevote': mutant(
    'a node asks for pre-votes before it becomes a candidate',
    always(PreCandidate, 'hasQuorum', true),
  ),
  'prevote-despite-leader': mutant(
    'a node that hears a leader gives no pre-vote',
    always(EmbeddedRegister, 'hearsLeader', false),
  ),
  'no-check-quorum': mutant('a leader without a majority steps down', always(Leader, 'hearsQuorum', true)),
  'no-gate': mutant('a voter accepts only what its grants allow', always(Acceptor, 'mayAccept', true)),
  'publish-without-asking': mutant(
    'the leader checks each change right before it publishes it',
    always(ProposalQueue, 'verdict', 'publish'),
  ),
  'patch-on-any-base': mutant(
    'a patch is applied only to its base',
    always(RegisterContext, 'canPatch', true),
  ),
  'learner-stands': mutant('only voters become candidates', always(EmbeddedRegister, 'isVoter', true)),
  'repeat-applies-twice': mutant(
    'a repeated proposal is applied once',
    always(ProposalQueue, 'outcomeOf', undefined),
  ),
  'proposal-of-any-term': mutant(
    'a proposal is for the leader of one term',
    always(EmbeddedRegister, 'isForThisTerm', true),
  ),
  'proposes-to-leader-only': mutant('other voters forward proposals', always(OwnProposals, 'relays', [])),
  'no-handover': mutant('a leader that stops names a successor', always(Leader, 'successor', undefined)),
  'broken-disk-promises': mutant(
    'a node whose disk failed neither votes nor accepts',
    class extends VoterState<Any> {
      override get canPromise() {
        return !this.isBusy;
      }
    },
  ),
};

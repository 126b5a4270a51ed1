/** The rules of the write lease. docs/internals/cluster.md says what happens without each. */
import { HolderClock } from '#layers/base';
import type { LeaseTerms, Topology } from '#layers/topology';
import { LeaseGrants } from '#src/cluster/lease/lease-grants.js';
import type { ExitNotice, LeaseAnswer, LeaseHeartbeat, LeaseRelease } from '#src/cluster/lease/messages.js';
import { WriteLease } from '#src/cluster/lease/write-lease.js';
import type { Clocks, Outbox } from '#src/cluster/step.js';
import { always, type Mutants, mutant } from './define-mutant.js';

type HolderOutbox = Outbox<LeaseHeartbeat | LeaseRelease>;

/** Whether each lease allowed writes at its last tick. */
const mayWriteAtTick = new WeakMap<WriteLease, boolean>();
/** When the current answer arrived. */
let receivedMs = 0;

export const leaseMutants: Mutants = {
  'no-acceptor-check': mutant(
    'a voter accepts no deposal before its grant has expired',
    always(LeaseGrants, 'obstacle', undefined),
  ),
  'grace-short': mutant(
    'a grant lasts longer than the lease',
    class extends LeaseGrants {
      protected override graceMs({ leaseMs }: LeaseTerms) {
        return leaseMs * 0.9;
      }
    },
  ),
  'no-drift': mutant(
    'a grant covers the drift of clocks',
    class extends LeaseGrants {
      protected override graceMs({ leaseMs }: LeaseTerms) {
        return leaseMs;
      }
    },
  ),
  'no-silence': mutant(
    'a voter accepts no deposal for a while after its start',
    class extends LeaseGrants {
      protected override noDeposalUntilMs() {
        return this.votersKnownMs + this.graceMs(this.longestTerms);
      }
    },
  ),
  'no-voter-silence': mutant(
    'a voter accepts no deposal for a while after a change of voters',
    class extends LeaseGrants {
      protected override noDeposalUntilMs() {
        return this.startedMs + this.graceMs(this.longestTerms);
      }
    },
  ),
  'no-voter-version': mutant(
    'a grant counts only under the voters for which it was asked',
    always(LeaseGrants, 'hasSameVoters', true),
    always(WriteLease, 'hasSameVoters', true),
  ),
  'grants-during-persist': mutant(
    'nothing is granted against a topology on its way to disk',
    always(LeaseGrants, 'isLeftOutSoon', false),
  ),
  'resumed-release': mutant(
    'a release is final',
    always(LeaseGrants, 'hasReleased', false),
    class extends WriteLease {
      override release(_clocks: Clocks, outbox: HolderOutbox) {
        if (this.role.kind === 'primary') this.sendRelease(this.role, outbox);
      }
    },
  ),
  'notice-for-any-life': mutant(
    'an exit notice ends only the write lease of the incarnation and epoch that it names',
    class extends LeaseGrants {
      protected override primaryNamedBy({ node }: ExitNotice, accepted: Topology | undefined) {
        const own = accepted?.shards.find(({ primary }) => primary?.node === node);
        return own?.primary && { shard: own.id, epoch: own.epoch, life: own.primary };
      }
    },
  ),
  'voter-wall-clock': mutant(
    'voters use the monotonic clock',
    class extends LeaseGrants {
      protected override now({ holderMs }: Clocks) {
        return holderMs;
      }
    },
  ),
  'one-voter': mutant(
    'the lease needs a majority',
    class extends WriteLease {
      protected override grantedMs({ grants }: { readonly grants: ReadonlyMap<string, number> }) {
        return Math.max(Number.NEGATIVE_INFINITY, ...grants.values());
      }
    },
  ),
  'timer-lease': mutant(
    'the lease is checked at each use',
    class extends WriteLease {
      override tick(clocks: Clocks, outbox: HolderOutbox) {
        mayWriteAtTick.set(this, clocks.holderMs < this.untilMs);
        super.tick(clocks, outbox);
      }

      override mayWrite() {
        return this.shard !== undefined && mayWriteAtTick.get(this) === true;
      }
    },
  ),
  'receive-time': mutant(
    'the lease counts from the heartbeat, not from the answer',
    class extends WriteLease {
      override receive(from: string, answer: LeaseAnswer, clocks: Clocks, outbox: Outbox<never>) {
        receivedMs = clocks.holderMs;
        super.receive(from, answer, clocks, outbox);
      }

      protected override grantedSinceMs() {
        return receivedMs;
      }
    },
  ),
  'heartbeat-without-lease-extends': mutant(
    'a primary without its lease soon stops asking for it',
    class extends WriteLease {
      protected override asksForGrant() {
        return !this.isHung;
      }

      protected override isLost() {
        return false;
      }
    },
  ),
  'renews-at-once': mutant(
    'a primary that never had its lease gives the leader time to choose another one',
    class extends WriteLease {
      override tick(clocks: Clocks, outbox: HolderOutbox) {
        if (this.role.kind === 'primary') this.role.hadLease = true;
        super.tick(clocks, outbox);
      }
    },
  ),
  'holder-monotonic-only': mutant(
    'the holder of a lease counts pauses of the machine',
    class extends HolderClock {
      override read(monotonicMs: number) {
        return { holderMs: monotonicMs, skippedMs: 0, jumped: false };
      }

      override now(monotonicMs: number) {
        return monotonicMs;
      }
    },
  ),
};

import { always, type Mutants, mutant } from '../mutants/mutants.js';
import type { HostClocks } from '../program.js';
import { LeaseLife } from './lease-program.js';

type TakeGrant = Parameters<LeaseLife['receive']>;

export const toyMutants: Mutants = {
  'no-promise': mutant('a voter keeps its grant', always(LeaseLife, 'hasPromised', false)),
  'no-persist': mutant('a grant is on disk before it is sent', always(LeaseLife, 'isKept', true)),
  'received-time': mutant(
    'the lease counts from the heartbeat, not from the answer',
    class extends LeaseLife {
      override receive(...[from, message, clocks, effects]: TakeGrant) {
        const isGrant = message.kind === 'granted';
        const late = isGrant ? { ...message, sentMs: this.workerMs(clocks) } : message;
        super.receive(from, late, clocks, effects);
      }
    },
  ),
  'voter-on-wall-clock': mutant(
    'a voter uses the monotonic clock',
    class extends LeaseLife {
      protected override voterMs({ wallMs }: HostClocks) {
        return wallMs;
      }
    },
  ),
  'worker-on-monotonic': mutant(
    'the worker counts the time in which it was suspended',
    class extends LeaseLife {
      protected override workerMs({ monotonicMs }: HostClocks) {
        return monotonicMs;
      }
    },
  ),
  'changes-message': mutant(
    'received messages are not changed',
    class extends LeaseLife {
      override receive(...[from, message, clocks, effects]: TakeGrant) {
        super.receive(from, message, clocks, effects);
        if (message.kind === 'granted') (message as { sentMs: number }).sentMs = clocks.holderMs;
      }
    },
  ),
};

/** Checks that no lock which a script has taken is granted again within its lifetime. Locks are never released. */
import { type Fault, mayLose } from './faults.js';
import { DONE, WRITE } from './operations.js';

/** This outlasts a failover. */
export const LOCK_MS = 30_000;
/** Nodes round times to whole milliseconds. */
const CERTAIN_NS = (LOCK_MS - 10) * 1e6;

/** Returns the names of the locks that were free. */
export const TAKE_LOCKS = `
local taken = {}
for _, key in ipairs(KEYS) do
  if redis.call('SET', key, 'held', 'NX', 'PX', ARGV[1]) then table.insert(taken, key) end
end
return taken`;

export interface TakenLock {
  readonly shard: number;
  readonly name: string;
  readonly node: number;
  /** The times of the request and of its reply. */
  readonly startNs: number;
  readonly endNs: number;
}

/** Describes each lock that had two holders, unless a fault could lose even what all copies had acknowledged. */
export function locksHeldTwice(locks: readonly TakenLock[], faults: readonly Fault[]): string[] {
  const previous = new Map<string, TakenLock>();
  return locks
    .toSorted((a, b) => a.startNs - b.startNs)
    .flatMap((lock) => {
      const first = previous.get(lock.name);
      previous.set(lock.name, lock);
      if (first === undefined || lock.endNs >= first.startNs + CERTAIN_NS) return [];
      // Either of two overlapping requests may have been executed first.
      const isExplained = [first, lock].some((one) => faults.some((fault) => explains(fault, one)));
      return isExplained
        ? []
        : [`the lock ${lock.name} was granted by node ${first.node}, and again by node ${lock.node}`];
    });
}

function explains(fault: Fault, lock: TakenLock): boolean {
  const write = { ...lock, kind: WRITE, key: 0, value: 0, outcome: DONE, epoch: 0 };
  return fault.affected.includes(lock.shard) && mayLose(fault, write, true);
}

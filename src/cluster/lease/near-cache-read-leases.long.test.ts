/** Random pushes, confirmations and waits, compared with a list of all pushes. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { READ_LEASE_GRACE_MS as G, ReadLeases } from './near-cache-read-leases.js';

const CONNECTIONS = [0, 1, 2];
const KEYS = ['a', 'b', undefined];
/** For each length of a read lease, the time for which the node counts it. */
const GRACE_MS = { 0: Number.NEGATIVE_INFINITY, 100: 131, 500: G } as const;

interface ToldPush {
  readonly connection: number;
  readonly number: number;
  readonly key: string | undefined;
  readonly untilMs: number;
}

const pickOf = <T>(...values: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...values);
const step = fc.oneof(
  fc.record({ kind: fc.constant('push' as const), connection: pickOf(...CONNECTIONS), key: pickOf(...KEYS) }),
  fc.record({
    kind: fc.constant('beat' as const),
    connection: pickOf(...CONNECTIONS),
    unread: fc.integer({ min: 0, max: 3 }),
    leaseMs: pickOf<keyof typeof GRACE_MS>(0, 100, 500),
  }),
  fc.record({ kind: fc.constant('wait' as const), keys: pickOf(['a'], ['b'], ['a', 'b'], undefined) }),
  fc.record({ kind: fc.constant('time' as const), ms: fc.integer({ min: 1, max: 400 }) }),
);

test('a reply waits for the right pushes, and no longer than until they are confirmed or over', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const leases = new ReadLeases(-G);
      const sent = CONNECTIONS.map(() => 0);
      const read = CONNECTIONS.map(() => 0);
      const endsMs = CONNECTIONS.map(() => Number.NEGATIVE_INFINITY);
      const told: ToldPush[] = [];
      const waits: {
        readonly wait: number;
        readonly sinceMs: number;
        readonly pushes: readonly ToldPush[];
      }[] = [];
      let nowMs = 0;
      const isConfirmed = ({ connection, number }: ToldPush): boolean =>
        number <= (read[connection] as number);
      for (const one of steps) {
        if (one.kind === 'time') nowMs += one.ms;
        else if (one.kind === 'push') {
          const { connection, key } = one;
          const number = (sent[connection] as number) + 1;
          sent[connection] = number;
          const untilMs = endsMs[connection] as number;
          assert.equal(leases.pushed(connection, key, number, nowMs), untilMs > nowMs);
          told.push({ connection, number, key, untilMs });
        } else if (one.kind === 'beat') {
          const { connection, unread, leaseMs } = one;
          read[connection] = Math.max(read[connection] as number, (sent[connection] as number) - unread);
          leases.heartbeat(connection, read[connection] as number, leaseMs, nowMs);
          endsMs[connection] = Math.max(endsMs[connection] as number, nowMs + GRACE_MS[leaseMs]);
        } else {
          const isMeant = ({ key }: ToldPush): boolean =>
            key === undefined || one.keys === undefined || one.keys.includes(key);
          const pushes = told.filter((push) => isMeant(push) && push.untilMs > nowMs && !isConfirmed(push));
          waits.push({ wait: leases.waitFor(one.keys, nowMs), sinceMs: nowMs, pushes });
        }
        for (const { wait, sinceMs, pushes } of waits) {
          const isSettled = leases.isSettled(wait, nowMs);
          const isOver = pushes.every((push) => isConfirmed(push) || push.untilMs <= nowMs);
          if (isSettled) assert.ok(isOver, 'it does not end too early');
          if (pushes.every(isConfirmed) || nowMs >= sinceMs + G) assert.ok(isSettled, 'it ends in time');
        }
      }
    }),
  );
});

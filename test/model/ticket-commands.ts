/** The commands of the model test that read with `getOrTicket`, and use, release or abandon the ticket. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import type { Ticket } from '#layers/client';
import { command, keyIn, optionsOf } from './command-base.js';
import { whyVoid, whyWithoutLease } from './excuses.js';
import * as model from './key-model.js';
import { key, type Storing, storing } from './options.js';
import {
  assertOutcomeForEach,
  describes,
  gotten,
  outcomeOf,
  readOperation,
  recordLateMark,
  recordMark,
  visible,
} from './read-commands.js';
import type { Call, View, World } from './world.js';

export const ticketShape = {
  key,
  storing,
  waitMs: fc.constantFrom(0, 2, 20),
  delayMs: fc.constantFrom(0, 0, 3, 10),
  use: fc.constantFrom('set', 'set', 'set', 'release', 'forget', 'keep', 'keep'),
};

interface Drawn {
  readonly key: string;
  readonly storing: Storing;
  readonly waitMs: number;
  readonly delayMs: number;
  readonly use: string;
}

export const getOrTicket = command('getOrTicket', ticketShape, (world, drawn) =>
  readWithTicket(world, world.view(drawn.cache, drawn.depth, [drawn.key]), drawn),
);

export const useKeptTicket = command(
  'use a kept ticket',
  { use: fc.constantFrom('set' as const, 'release' as const), isOldest: fc.boolean() },
  async (world, { use, isOldest }) => (isOldest ? world.keptTickets.shift() : world.keptTickets.pop())?.(use),
);

export async function readWithTicket(world: World, view: View, drawn: Drawn): Promise<void> {
  const { key, waitMs, delayMs, use } = drawn;
  const asked = await world.call(view, [key], ({ onOutcome }) =>
    view.cache.getOrTicket(keyIn(view, key), { wait: waitMs, onOutcome }),
  );
  assert.ifError(asked.error);
  const { call, result } = asked;
  const ticket = result?.ticket;
  assertOutcomeForEach(call, [key]);
  recordMark(world, view, call, key);
  const outcome = outcomeOf(call, key);
  assert.equal(outcome === 'miss' || outcome === 'bypass', ticket !== undefined, `the outcome is ${outcome}`);
  if (ticket === undefined) {
    const value = world.received(result?.value);
    const step = model.reads(({ entry }) => {
      const stored = gotten(view, entry);
      return stored !== undefined && visible(stored) === value && describes(outcome, stored);
    });
    world.record(key, readOperation(world, view, call, `getOrTicket returned ${value}`, step));
    return;
  }

  world.leaseRequests.push({ call, key, end: Number.POSITIVE_INFINITY, untilMs: performance.now() + waitMs });
  const useTicket = recordTicket(world, view, call, ticket, drawn);
  if (use === 'keep') world.keptTickets.push(useTicket);
  if (use !== 'set' && use !== 'release') return;
  if (delayMs > 0) await sleep(delayMs);
  await useTicket(use);
}

/** Records the miss that has returned a ticket, and returns a function that uses the ticket. */
function recordTicket(world: World, view: View, call: Call, ticket: Ticket, { key, storing }: Drawn) {
  const { id, value, real } = world.newValue(storing);
  const entry = world.entryOf(view, value, storing);
  const load = { id, value, entry };
  const query = { call, key, tags: entry?.tags ?? [], mayBypass: false, end: call.end, endMs: call.startMs };
  /** An unused ticket may have been void from the start, because nothing shows otherwise. */
  let mayBeVoid = (): boolean => true;
  world.record(key, {
    ...call,
    // A read that bypasses the cache does not wait for earlier writes.
    cache: outcomeOf(call, key) === 'bypass' ? undefined : call.cache,
    isRead: true,
    text: `getOrTicket returned a ticket for ${value}`,
    step(state) {
      const excuse = whyWithoutLease(world, query);
      const valid = model.beginsLoad(load, excuse)(state);
      if (!mayBeVoid()) return valid;
      // A ticket takes an early load lease to check a value that its schema rejects.
      const isMiss = model.needsLoad(state) || excuse !== undefined || view.rejectsIntegers;
      return [...(isMiss ? [state] : []), ...(entry?.hasStaleWindow ? valid : [])];
    },
  });

  return async (use: 'set' | 'release'): Promise<void> => {
    if (use === 'release') return ticket.release();
    const stored = await world.call(view, [key], () => ticket.set(real, optionsOf(storing)));
    assert.ifError(stored.error);
    query.end = stored.call.end;
    const {
      result,
      call: { isTroubled },
    } = stored;
    mayBeVoid = () => !result && !isTroubled && (entry === undefined || whyVoid(world, query) !== undefined);
    const fills = model.endsLoad(load, () => []);
    // Like any load that a soft expiry has outdated, a refused ticket may still replace the stale value.
    const isRefused: model.Step = (state) =>
      state.loads.some((other) => other.id === id) ? [] : model.endsLoad(load)(state);
    // If the reply was lost, the value may have been stored although the call returned false.
    const step = result ? fills : isTroubled ? model.either(fills, model.abandonsLoad(load)) : isRefused;
    // A void ticket sends nothing, so it does not wait for earlier writes.
    const cache = result ? call.cache : undefined;
    world.record(key, { ...stored.call, cache, text: `ticket.set(${value}) returned ${result}`, step });
    if (result && storing.zeroTtl !== undefined) recordLateMark(world, stored.call, key, stored.call.start);
  };
}

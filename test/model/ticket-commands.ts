/** The command of the model test that reads with `getOrTicket`, and stores a value with the ticket. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { command, keyIn, optionsOf } from './command-base.js';
import * as model from './key-model.js';
import { key, type Storing, storing } from './options.js';
import {
  assertOutcomeForEach,
  describes,
  gotten,
  outcomeOf,
  readOperation,
  recordMark,
  visible,
} from './read-commands.js';
import type { View, World } from './world.js';

export const ticketShape = {
  key,
  storing,
  waitMs: fc.constantFrom(0, 2, 20),
  delayMs: fc.constantFrom(0, 0, 3, 10),
  use: fc.constantFrom('set', 'set', 'set', 'release', 'forget'),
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

export async function readWithTicket(world: World, view: View, drawn: Drawn): Promise<void> {
  const { key, storing, waitMs, delayMs, use } = drawn;
  world.ticketKeys.add(key);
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

  const { id, value, real } = world.newValue(storing);
  const load = { id, value, entry: world.entryOf(view, value, storing) };
  const begins = (state: model.KeyState) =>
    model.beginsLoad(load, call.isTroubledLater || world.isContended(call, key))(state);
  world.record(key, {
    ...call,
    isFollowUp: true,
    text: `getOrTicket returned a ticket for ${value}`,
    step: begins,
  });
  if (delayMs > 0) await sleep(delayMs);
  if (use === 'release') ticket.release();
  if (use !== 'set') return;

  const stored = await world.call(view, [key], () => ticket.set(real, optionsOf(storing)));
  assert.ifError(stored.error);
  const fills = model.endsLoad(load, () => []);
  const isRefused = model.abandonsLoad(load);
  // If the reply was lost, the value may have been stored although the call returned false.
  const step = stored.result ? fills : stored.call.isTroubled ? model.either(fills, isRefused) : isRefused;
  world.record(key, { ...stored.call, text: `ticket.set(${value}) returned ${stored.result}`, step });
}

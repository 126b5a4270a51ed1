/**
 * The suite for all engines: it tests what the interface `Engine` promises.
 *
 *   testEngine('nuthatch', startNodeWorld, { freesOnClose: true, readsPlainly: true, tracks: true });
 */
import { after, before, describe, test } from 'node:test';
import { ReplyFailure } from '#layers/client';
import { counters } from './counters.js';
import { fences } from './fences.js';
import { hotKeys } from './hot-keys.js';
import { invalidations } from './invalidations.js';
import { leases } from './leases.js';
import { tags } from './tags.js';
import { tracking } from './tracking.js';
import { trouble } from './trouble.js';
import { values } from './values.js';
import { type EngineTraits, type EngineWorld, Stage } from './world.js';

/** By title. */
export type Cases = Readonly<Record<string, (stage: Stage) => Promise<void>>>;

/** If its node was cut off. */
const MOST_TRIES = 5;

export function testEngine(
  name: string,
  start: () => Promise<EngineWorld>,
  traits: EngineTraits,
  skip: string | false = false,
): void {
  describe(`engine over ${name}`, { skip }, () => {
    let world: EngineWorld;
    before(async () => {
      world = await start();
    });
    after(async () => {
      await world.stop();
    });
    const parts = [leases, fences, invalidations, values, counters, tags, trouble];
    if (traits.tracks) parts.push(tracking, hotKeys);
    for (const cases of parts) {
      for (const [title, body] of Object.entries<Cases[string]>(cases)) {
        test(title, async () => {
          for (let tries = 1; ; tries++) {
            const stage = new Stage(world, traits);
            try {
              return await body(stage);
            } catch (error) {
              if (tries === MOST_TRIES || !isCutOff(error)) throw error;
            } finally {
              stage.end();
            }
          }
        });
      }
    }
  });
}

/** A node that stood still for a second refuses writes, rightly. Then the case is repeated. */
function isCutOff(error: unknown): boolean {
  return error instanceof ReplyFailure && ['CUTOFF', 'CLUSTERDOWN'].includes(error.replyCode);
}

/**
 * The conformance suite, which checks that an engine gives the guarantees of the `Engine` interface.
 *
 *   testEngine('a Nuthatch node', startNuthatchWorld, { freesOnClose: true, readsPlainly: true, tracks: true });
 */
import { after, before, describe, test } from 'node:test';
import { ReplyFailure } from '#layers/client';
import { connectionFailures } from './connection-failures.js';
import { counters } from './counters.js';
import { fences } from './fences.js';
import { hotKeys } from './hot-keys.js';
import { invalidations } from './invalidations.js';
import { leases } from './leases.js';
import { tags } from './tags.js';
import { tracking } from './tracking.js';
import { values } from './values.js';
import { type EngineTraits, type EngineWorld, Stage } from './world.js';

/** Test cases by their names. */
export type Cases = Readonly<Record<string, (stage: Stage) => Promise<void>>>;

/** The maximum number of attempts for a test whose node was cut off from its cluster. */
const MAX_ATTEMPTS = 5;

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
    const parts = [leases, fences, invalidations, values, counters, tags, connectionFailures];
    if (traits.tracks) parts.push(tracking, hotKeys);
    for (const cases of parts) {
      for (const [title, body] of Object.entries<Cases[string]>(cases)) {
        test(title, async () => {
          for (let tries = 1; ; tries++) {
            const stage = new Stage(world, traits);
            try {
              return await body(stage);
            } catch (error) {
              if (tries === MAX_ATTEMPTS || !isCutOff(error)) throw error;
            } finally {
              stage.end();
            }
          }
        });
      }
    }
  });
}

/**
 * A cluster node that stalls for a second loses its write lease and correctly refuses writes. The test is then retried.
 */
function isCutOff(error: unknown): boolean {
  return error instanceof ReplyFailure && ['CUTOFF', 'CLUSTERDOWN'].includes(error.replyCode);
}

/**
 * The conformance suite, which checks that an engine gives the guarantees of the `Engine` interface.
 *
 *   testEngine('a Nuthatch node', startNuthatchWorld, { freesOnClose: true, readsPlainly: true, tracks: true });
 */
import { afterAll, beforeAll, describe, test } from 'vitest';
import { skipFor } from '../harness/skip.js';
import { changeStreams } from './change-streams.js';
import { connectionFailures } from './connection-failures.js';
import { counters } from './counters.js';
import { failedLoads } from './failed-loads.js';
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

export function testEngine(
  name: string,
  start: () => Promise<EngineWorld>,
  traits: EngineTraits,
  skip: string | false = false,
): void {
  describe(`engine over ${name}`, skipFor(skip), () => {
    let world: EngineWorld;
    beforeAll(async () => {
      world = await start();
    });
    afterAll(async () => {
      await world.stop();
    });
    const parts = [leases, fences, invalidations, values, counters, tags, connectionFailures, failedLoads];
    if (traits.tracks) parts.push(tracking, hotKeys, changeStreams);
    for (const cases of parts) {
      for (const [title, body] of Object.entries<Cases[string]>(cases)) {
        test(title, async () => {
          const stage = new Stage(world, traits);
          try {
            await body(stage);
          } finally {
            stage.end();
          }
        });
      }
    }
  });
}

/** Runs the tests of adapters.long.test.ts with the oldest supported versions, which test/adapters/frameworks/oldest/package.json lists. */
import { describe, test } from 'vitest';
import { missingFramework } from '../harness/framework-project.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { urlOf } from '../model/engines.js';
import { checkKeyvWarnings, runKeyvSpec, runNestSpec } from './framework-specs.js';

describe('the oldest supported frameworks', skipFor(missingFramework('oldest')), () => {
  test('the Keyv store passes its tests', async (t) => {
    const node = await startNuthatch();
    t.onTestFinished(() => node.stop());
    await runKeyvSpec(t, 'oldest', { node: { url: urlOf(node.port) } });
  });

  test('the Keyv store warns about mistakes, and only about mistakes', (t) => checkKeyvWarnings(t, 'oldest'));

  test('NestJS passes its tests in an ES module and in CommonJS', (t) => runNestSpec(t, 'oldest'));
});

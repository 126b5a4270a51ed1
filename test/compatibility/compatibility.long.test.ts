/** Packages that were written for Redis work unchanged, as the documentation says. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { beforeAll, describe, test } from 'vitest';
import { skipFor } from '../harness/skip.js';
import { failures, markdownTable, missingSoftware, type Row, runPackages } from './table.js';

/** The results on Redis, a standalone node and a cluster, for all scenarios that do not work everywhere. */
const EXCEPTIONS = {
  'async-cache-dedupe': ['works', 'works', 'no cluster support'],
  '@envelop/response-cache-redis': ['works', 'works', 'no cluster support'],
  'redis-lru': ['works', 'works', 'no cluster support'],
  'django-cacheops': ['works', 'works', 'no cluster support'],
  'requests-cache': ['works', 'works', 'no cluster support'],
  'django-redis: `incr`': ['works', 'works', 'no cluster support'],
  'django-redis: `lock`': ['works', 'works', 'no cluster support'],
  '@trieb.work/nextjs-turbo-redis-cache': ['works', 'works', 'no cluster support'],
  'CHI::Driver::Redis': ['works', 'works', 'no cluster support'],
};

describe('packages that were written for Redis', skipFor(missingSoftware()), () => {
  let rows: Row[];

  beforeAll(async () => {
    rows = await runPackages();
  });

  test('every package works, apart from the known exceptions', () => {
    for (const failure of failures(rows)) console.log(failure);
    const exceptions = rows
      .map(({ name, cells }) => [name, cells.map(({ outcome }) => outcome)] as const)
      .filter(([, outcomes]) => outcomes.some((outcome) => outcome !== 'works'));
    assert.deepEqual(Object.fromEntries(exceptions), EXCEPTIONS);
  });

  test('docs/server/compatibility.md shows these results, with any versions', () => {
    const page = readFileSync(new URL('../../../docs/server/compatibility.md', import.meta.url), 'utf8');
    const table = /^\| Package \| Version \|.*(\n\|.*)+/m.exec(page)?.[0] ?? '';
    const withoutVersions = (text: string) => text.replace(/\| \d[^ ]* \|/g, '|');
    assert.equal(withoutVersions(table), withoutVersions(markdownTable(rows)));
  });
});

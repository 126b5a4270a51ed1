/** docs/reference/metrics.md lists every metric of a cache, with both names and its meaning. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Registry } from 'prom-client';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { openTelemetryMetrics, prometheusMetrics } from '#layers/metrics';
import { checkout } from './page.js';

const page = readFileSync(join(checkout, 'docs/reference/metrics.md'), 'utf8');
const rows = [...page.matchAll(/^\| `(\w+)` +\| `([\w.]+)` +\| (.*?) *\|$/gm)].map(([, ...cells]) => cells);
const cache = createCache({ memory: { maxBytes: '1mb' } });

test('the table of metrics is that of the code', async () => {
  const register = new Registry();
  prometheusMetrics({ cache, register });
  const registered = await register.getMetricsAsJSON();

  const names = new Map<string, string>();
  const create = (name: string, { description }: { description: string }) => {
    names.set(description, name);
    return { record() {} };
  };
  const meter = {
    createHistogram: create,
    createObservableCounter: create,
    createObservableUpDownCounter: create,
    createObservableGauge: create,
    addBatchObservableCallback() {},
  };
  openTelemetryMetrics({ cache, meter });

  assert.equal(names.size, registered.length);
  const coded = registered.map(({ name, help }) => [name, names.get(help), help]);
  assert.deepEqual(rows.toSorted(), coded.toSorted());
  await cache.close();
});

test('the guides and the reference use only names of the table', () => {
  const known = rows.map(([name]) => name);
  const guides = ['observing', 'postgres', 'postgres-operations'].map((name) =>
    readFileSync(join(checkout, `docs/guide/${name}.md`), 'utf8'),
  );
  const used = [...(guides.join('') + page).matchAll(/\bnuthatch_cache_\w+/g)].map(([name]) => name);
  assert.deepEqual(
    used.filter((name) => !known.includes(name)),
    [],
  );
});

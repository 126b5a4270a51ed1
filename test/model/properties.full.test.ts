// @runs in the background
/** The property tests that read RUNS, with more runs than the usual run has time for. */
import { readdirSync, readFileSync } from 'node:fs';

process.env['RUNS'] = '300';

const sources = new URL('../../../src/', import.meta.url);
const built = new URL('../../', import.meta.url);

for (const path of readdirSync(sources, { recursive: true, encoding: 'utf8' }).sort()) {
  if (!path.endsWith('.test.ts') || !readFileSync(new URL(path, sources), 'utf8').includes("env['RUNS']"))
    continue;
  await import(new URL(path.replace(/ts$/, 'js'), built).href);
}

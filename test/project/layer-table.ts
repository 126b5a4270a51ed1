/**
 * Reads the table of layers in docs/internals/architecture.md. The tests compare the tsconfig files and Biome's
 * configuration with it, so that the table that people read is the one that the tools enforce.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from './temporary-tree.js';

const page = readFileSync(join(checkout, 'docs/internals/architecture.md'), 'utf8');
/** The columns are the layer, whether it is pure, its contents, and the layers that it may import. */
const rows = [...page.matchAll(/^\| `(\w+)` \| (yes|no|in part) \|.*\| (.*) \|$/gm)];

export const layers: string[] = rows.map(([, layer]) => layer);

/** These layers use no clock, timers, randomness, promises or Node.js modules. */
export const pureLayers: string[] = rows.filter(([, , pure]) => pure === 'yes').map(([, layer]) => layer);

/** The last column must name each allowed layer. Its other words, such as the names of packages, are ignored. */
export const allowedImports: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  rows.map(([, layer, , cell]) => [layer, cell.split(/\W+/).filter((word) => layers.includes(word))]),
);

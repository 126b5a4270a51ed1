/** The program for other languages, which checks itself against keys that src/engines/routing/ring/hash-ring.test.ts has, too. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { checkout } from '../docs/page.js';
import { python, runProgram } from '../harness/run-program.js';
import { skipFor } from '../harness/skip.js';

const skip = !existsSync(python) && 'Python is not installed: apt-get install python3';

test('examples/consistent-hashing.py finds the servers of known keys', skipFor(skip), async () => {
  await runProgram(python, [join(checkout, 'examples', 'consistent-hashing.py')]);
});

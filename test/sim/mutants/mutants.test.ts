import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { clusterMutants, mutant, withMutants } from './mutants.js';
import { shortLeaseMutants } from './read-lease-mutants.js';

/** The sources, not dist/cluster. */
const FOLDER = fileURLToPath(new URL('../../../../src/cluster', import.meta.url));

test('each rule has a test that fails without it', () => {
  const tests = (readdirSync(FOLDER, { recursive: true }) as string[]).filter((path) =>
    path.endsWith('.test.ts'),
  );
  const text = tests.map((path) => readFileSync(join(FOLDER, path), 'utf8')).join();
  const untested = Object.keys({ ...clusterMutants, ...shortLeaseMutants }).filter(
    (name) => !text.includes(`'${name}'`),
  );
  assert.deepEqual(untested, []);
});

class Sum {
  get base(): number {
    return 1;
  }

  plus(value: number): number {
    return this.base + value;
  }
}

test('a mutant replaces methods and getters during a call, and can call the original ones', () => {
  const sum = new Sum();
  const twice = mutant(
    '',
    class extends Sum {
      override plus(value: number) {
        return 2 * super.plus(value);
      }
    },
  );
  const fromTen = mutant(
    '',
    class extends Sum {
      override get base() {
        return 10;
      }
    },
  );
  assert.equal(
    withMutants([twice], () => sum.plus(2)),
    6,
  );
  assert.equal(
    withMutants([twice, fromTen], () => sum.plus(2)),
    24,
  );
  assert.throws(() => withMutants([twice], () => assert.fail()));
  assert.equal(sum.plus(2), 3);
});

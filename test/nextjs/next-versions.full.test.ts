/**
 * Runs the applications in test/nextjs/apps on the versions of Next.js that differ in how they use a cache handler. The older
 * versions are downloaded for each run. NEXT_VERSIONS selects others, as in `16.1.0,newest`.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe } from 'vitest';
import { skipFor } from '../harness/skip.js';
import { testBlog } from './next-blog-tests.js';
import { testShop } from './next-shop-tests.js';
import { installNext, missingNext, nextPackages } from './next-site.js';

/** The oldest version that we accept, the last one that needs workarounds, and the newest. */
const VERSIONS = process.env['NEXT_VERSIONS']?.split(',') ?? ['16.0.0', '16.3.8', 'newest'];

for (const version of VERSIONS) {
  describe(`Next.js ${version}`, skipFor(missingNext), () => {
    const packages = version === 'newest' ? nextPackages : join(tmpdir(), `nuthatch-next-${randomUUID()}`);
    if (version !== 'newest') {
      beforeAll(() => {
        mkdirSync(packages);
        return installNext(packages, version);
      });
      afterAll(() => rmSync(packages, { recursive: true, force: true }));
      describe('the shop', () => testShop(packages, { sharesImages: !/^16\.[01]\./.test(version) }));
    }
    describe('the blog', () => testBlog(packages));
  });
}

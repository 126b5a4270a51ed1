/**
 * Runs the applications in test/next on the versions of Next.js that differ in how they use a cache handler. The older
 * versions are downloaded for each run. NEXT_VERSIONS selects others, as in `16.1.0,newest`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe } from 'node:test';
import { missingNext, nextPackages } from '../harness/next-shop.js';
import { testBlog } from './next-blog-tests.js';
import { testShop } from './next-shop-tests.js';
import { installNext, NextSite } from './next-site.js';

/** The oldest version that we accept, the last one that needs workarounds, the first one that does not, and the newest. */
const VERSIONS = process.env['NEXT_VERSIONS']?.split(',') ?? ['16.0.0', '16.3.8', '16.4.0', 'newest'];

for (const version of VERSIONS) {
  describe(`Next.js ${version}`, { skip: missingNext }, () => {
    let packages = nextPackages;
    if (version !== 'newest') {
      before(() => installNext((packages = mkdtempSync(join(tmpdir(), 'nuthatch-next-'))), version));
      after(() => rmSync(packages, { recursive: true, force: true }));
      const sharesImages = !/^16\.[01]\./.test(version);
      const env = sharesImages ? {} : { WITHOUT_IMAGES: '1' };
      describe('the shop', () =>
        testShop(({ url }) => new NextSite('shop', packages, { ...env, DATABASE_URL: url }), {
          sharesImages,
        }));
    }
    describe('the blog', () => testBlog(({ url }) => new NextSite('blog', packages, { DATABASE_URL: url })));
  });
}

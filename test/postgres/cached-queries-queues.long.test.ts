/** Runs the guide's lines for job queues. A producer without a caching pool changes a row, and then adds a job that reads it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import pg from 'pg';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { Follower } from '#src/postgres/follower/follower.js';
import { setWriteWait } from '#src/postgres/queries/mutants.testkit.js';
import { checkout } from '../docs/page.js';
import { eventually } from '../harness/eventually.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { openCachingShop } from './caching-shop.js';
import { missingOrms } from './differential/queries.js';
import { startServer } from './shop.js';
import { USER } from './tracked-shop.js';

const ORMS = join(checkout, 'test', 'postgres', 'orms');
const guide = readFileSync(join(checkout, 'docs', 'guide', 'postgres.md'), 'utf8');

describe('the job queues of the guide', skipFor(missingPostgres || missingOrms), () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
    return setWriteWait();
  });
  afterAll(() => postgres.stop());

  for (const queue of ['graphile-worker', 'pg-boss'])
    for (const isCaching of [true, false])
      test(`a job of ${queue} ${isCaching ? 'reads' : 'misses'} the change with a ${isCaching ? 'caching' : 'plain'} pool`, async (t) => {
        const s = await openCachingShop(t, postgres);
        const [, line, documented] = new RegExp(`^(.*) // ${queue} (\\S+)$`, 'm').exec(guide) ?? [];
        const { version } = JSON.parse(
          readFileSync(join(ORMS, 'node_modules', queue, 'package.json'), 'utf8'),
        );
        assert.ok(version.startsWith(`${documented}.`), `The installed version is ${version}.`);

        const url = s.shop.url('shop');
        const pool = new pg.Pool({ connectionString: url }).on('error', () => {});
        pool.on('connect', (client) => client.on('error', () => {}));
        t.onTestFinished(() => pool.end());
        if (isCaching) s.followed.track(pool, { cache: true });
        const names: string[] = [];
        const { queues } = await import(pathToFileURL(join(ORMS, 'queues.mjs')).href);
        const worker = await queues[queue](
          line,
          pool,
          url,
          async () => void names.push(await s.name(s.pool, USER, 1)),
        );
        t.onTestFinished(() => worker.stop());
        await s.followed.caughtUp();
        await s.warm(s.pool, USER, 1);

        // The reader goes on only when somebody waits for it.
        const releaseReader = s.holdReader();
        const { caughtUp } = Follower.prototype;
        await s.shop.sql(`UPDATE users SET name = 'new' WHERE id = 1`);
        using _ = vi.spyOn(Follower.prototype, 'caughtUp').mockImplementation(function (this: Follower, how) {
          setTimeout(releaseReader, 10);
          return caughtUp.call(this, how);
        });
        await worker.add();
        await eventually(() => names.length > 0, 'the job has run');
        assert.deepEqual(names, [isCaching ? 'new' : 'Ada']);
      });
});

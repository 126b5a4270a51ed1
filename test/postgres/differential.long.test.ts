/**
 * Compares the cached results of tracked queries with the database after random writes. None may be stale, or be cached only
 * briefly. `npm run test:long -- --all postgres/differential` runs the large version, and prints the number of needless reloads.
 */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { mutants } from '#src/postgres/analysis/mutants.testkit.js';
import { setTrackerWait, trackingMutants } from '#src/postgres/pools/mutants.testkit.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { Seeded } from '../harness/seeded.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { Comparison, type Counts, tableOf, total } from './differential/comparison.js';
import { FULL_IDENTITIES, ORDINARY, RandomData, SCHEMA, type Sizes, TINY } from './differential/database.js';
import { generatePrismaClient, missingOrms, ORMS, Queries } from './differential/queries.js';
import { Shop, startServer } from './shop.js';

const MAX_NEEDLESS_SHARE = 0.0075;
const MAX_NEEDLESS_SHARE_OF_LOOKUPS = 0.02;
const STALE = /A result is stale/;

interface Plan {
  readonly sizes: Sizes;
  readonly rounds: number;
  readonly seed?: number;
  readonly hasWritten?: boolean;
  readonly generated?: number;
  readonly orms?: readonly string[];
  /** Selects queries by their text or name. */
  readonly filter?: RegExp;
  /** If this is true, each loader of an ORM runs for three keys, and ten reads start together. */
  readonly isConcurrent?: boolean;
  readonly hasDefaultIdentities?: boolean;
  /** See `Manner`. */
  readonly isCaching?: boolean;
  readonly hasRaces?: boolean;
}

let postgres: TestPostgres;

describe('the cached results of tracked queries', skipFor(missingPostgres || missingOrms), () => {
  beforeAll(async () => {
    postgres = await startServer({ jit: 'off', log_min_messages: 'fatal' });
    await postgres.sql('CREATE ROLE app LOGIN');
    await generatePrismaClient();
    return setTrackerWait();
  });
  afterAll(() => postgres?.stop());

  test('are rarely reloaded without need if they start from a key', async (t) => {
    const rounds = sized({ usual: 10, full: 300 });
    const counts = await compare(t, { sizes: ORDINARY, rounds, hasWritten: true, orms: ORMS });
    print('Ordinary tables', counts);
    assertRarelyReloaded(counts, MAX_NEEDLESS_SHARE);
  });

  test('agree with the database for written and generated queries', async (t) => {
    const size = sized({ usual: { rounds: 20, generated: 50 }, full: { rounds: 60, generated: 200 } });
    const counts: Counts[] = [];
    for (const seed of sized({ usual: [1], full: [1, 2, 3] }))
      counts.push(...(await compare(t, { ...size, sizes: TINY, seed, hasWritten: true })));
    print('Tiny tables', counts);
  });

  for (const [kind, isCaching] of Object.entries({ loaders: false, 'cached queries': true })) {
    const plan = { hasWritten: true, hasDefaultIdentities: true, isCaching };

    test(`are rarely reloaded without need under the default replica identity, as ${kind}`, async (t) => {
      const counts = await compare(t, { ...plan, sizes: ORDINARY, rounds: sized({ usual: 10, full: 300 }) });
      print(`Ordinary tables with the default identity, ${kind}`, counts);
      assertRarelyReloaded(counts, MAX_NEEDLESS_SHARE_OF_LOOKUPS);
    });

    test(`agree with the database if they are loaded during the writes, as ${kind}`, async (t) => {
      const size = sized({ usual: { rounds: 10, generated: 20 }, full: { rounds: 100, generated: 100 } });
      print(
        `Tiny tables, races, ${kind}`,
        await compare(t, { ...plan, ...size, sizes: TINY, hasRaces: true }),
      );
    });
  }

  test('become stale if the members of a look-up are probed after the query', async (t) => {
    const plan = { sizes: TINY, rounds: 300, hasWritten: true, hasDefaultIdentities: true, hasRaces: true };
    await assert.rejects(
      compare(t, { ...plan, filter: /_id = \$1/ }, trackingMutants.probesMembersAfterwards),
      STALE,
    );
  });

  for (const orm of ORMS)
    test(`agree with the database for concurrent loaders of ${orm}`, async (t) => {
      const rounds = sized({ usual: 4, full: 40 });
      print(
        `Tiny tables, ${orm}, concurrent`,
        await compare(t, { sizes: TINY, rounds, orms: [orm], isConcurrent: true }),
      );
    });

  for (const name of sized<(keyof typeof mutants)[]>({
    usual: ['narrowsPreservedSide'],
    full: [
      'narrowsPreservedSide',
      'acceptsAnyOperator',
      'takesOrForAnd',
      'takesAnyFilterForStrict',
      'ignoresBarriers',
      'takesFirstBranch',
      'ignoresAggregatesInExists',
    ],
  }))
    test(`become stale with the mutant ${name}`, async (t) => {
      const plan = {
        sizes: TINY,
        rounds: 300,
        hasWritten: true,
        filter: sized({ usual: /LEFT JOIN/, full: /./ }),
      };
      await assert.rejects(compare(t, plan, mutants[name]), STALE);
    });

  test('become stale in the batches of Prisma with the mutant borrowsNothing', async (t) => {
    const plan = { sizes: TINY, rounds: 100, orms: ['prisma'], filter: /parallel/, isConcurrent: true };
    await assert.rejects(compare(t, plan, trackingMutants.borrowsNothing), STALE);
  });
});

async function compare(t: TestContext, plan: Plan, mutant?: () => () => void): Promise<Counts[]> {
  const { sizes, rounds, seed = 1, hasWritten, generated = 0, orms = [], filter = /./, isConcurrent } = plan;
  const { isCaching = false, hasRaces = false } = plan;
  const random = new Seeded(seed);
  const data = new RandomData(random, sizes);
  const shop = await Shop.create(
    t,
    postgres,
    SCHEMA + (plan.hasDefaultIdentities ? '' : FULL_IDENTITIES) + data.fill(),
  );
  await shop.follow().ready();
  const queries = new Queries(t, shop, data, isCaching);
  if (mutant !== undefined) {
    // The first analysis runs the self-test, which would notice most mutants and keep all values from being followed.
    await shop.followed.getOrLoad('first', async () => queries.written()[0].tracked());
    t.onTestFinished(mutant());
  }
  const chosen = [...(hasWritten ? queries.written() : []), ...queries.generated(random, generated)];
  for (const orm of orms) chosen.push(...(await queries.ofOrm(orm, isConcurrent ? 3 : 1)));
  const selected = chosen.filter(({ name }) => filter.test(name));
  const counts = await new Comparison(shop, data, selected, {
    concurrency: isConcurrent ? 10 : 1,
    isCaching,
    hasRaces,
  }).run(rounds);
  assert.ok(total(counts, 'changed') > 0, 'The writes have changed no result.');
  assert.ok(total(counts, 'hits') > 0, 'No result has been cached.');
  await shop.stop();
  return counts;
}

function assertRarelyReloaded(counts: readonly Counts[], maxShare: number): void {
  const keyed = counts.filter(({ query }) => query.group === 'keyed');
  const reloaded = keyed.flatMap(({ query, needless }) => (needless > 0 ? `${needless}: ${query.name}` : []));
  assert.ok(total(keyed, 'needless') <= maxShare * total(keyed, 'reads'), reloaded.join('\n'));
}

/** Vitest hides what a passing test writes to the console. */
function print(title: string, counts: readonly Counts[]): void {
  if (isFullRun) process.stdout.write(`\n${title}: no result was stale.\n${tableOf(counts)}\n`);
}

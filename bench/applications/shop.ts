/** Measures one shop with and without the cache, and returns its column of the table. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FollowedStats } from '#src/postgres/index.js';
import { thisBuild } from '../node/servers.js';
import { numberText } from '../postgres/rounds.js';
import { median, ratioSpread, sum } from '../statistics.js';
import { type CpuMs, Deployment, shopFile } from './deployment.js';
import { Judge } from './judge.js';
import type { ApplicationsOptions } from './main.js';
import { fill } from './seeding.js';
import { Side } from './side.js';
import { CAUSES, causeOf, needlessReads, type Purpose, purposeOf } from './statements.js';
import { type Api, allPages, traffic } from './traffic.js';
import { checkpoint, race, sabotage } from './trials.js';

const ROUND_REQUESTS = 100;
const SEED = 1;
/** The numbers of rounds. A request to Medusa takes several times as long as one to Vendure. */
export const SHOPS = {
  vendure: { warmUp: 10, measured: 10 },
  medusa: { warmUp: 5, measured: 6 },
};
export type ShopName = keyof typeof SHOPS;

export interface ShopResult {
  readonly cells: Readonly<Record<string, string>>;
  /** It is empty if all answers were right, and the judge has noticed the sabotage. */
  readonly findings: readonly string[];
}

export async function measureShop(
  name: ShopName,
  { scale, details, migrate }: ApplicationsOptions,
): Promise<ShopResult> {
  const api: Api = await import(shopFile(name, 'api.mjs').href);
  const deployments = await Promise.all([Deployment.start(), Deployment.start(thisBuild())]);
  try {
    const shop = await fill(name, api, ...deployments);
    const sides: Side[] = [];
    for (const one of deployments)
      sides.push(
        new Side(one, await Promise.all([one.startShop(name), one.startShop(name)]), new Judge(api, shop)),
      );
    const [plain, cached] = sides;
    const scaled = (count: number): number => Math.ceil(count * scale);
    const draw = traffic(shop, SEED);

    console.error(`Warming up ${name}.`);
    const warmUp = draw(scaled(SHOPS[name].warmUp) * ROUND_REQUESTS);
    const [twin] = await Promise.all([
      cached.deployment.startShop(name, { cacheUrl: undefined }),
      ...sides.map((side) => side.warmUp(warmUp)),
    ]);
    if (migrate) {
      await runAdvice(cached);
      await Promise.all(sides.map((side) => side.warmUp(warmUp)));
    }
    const statsBefore = await cached.ask('stats');

    console.error(`Measuring ${name}.`);
    for (let round = 0; round < scaled(SHOPS[name].measured); round++) {
      const visits = draw(ROUND_REQUESTS);
      for (const side of round % 2 === 0 ? [plain, cached] : [cached, plain]) await side.measureRound(visits);
    }
    const stats = await cached.ask<FollowedStats>('stats');
    if (details !== undefined) {
      const save = (file: string, value: unknown): void =>
        writeFileSync(join(details, `${name}-${file}`), JSON.stringify(value));
      save('stats.json', { before: statsBefore, after: stats, advice: await cached.ask('advise') });
      const visits = draw(2 * ROUND_REQUESTS);
      for (const [title, side] of Object.entries({ plain, cached })) {
        save(`${title}-statements.json`, side.statements);
        for (const [at, profile] of (await side.profile(visits)).entries())
          save(`${title}-${at}.cpuprofile`, profile);
      }
    }

    console.error(`Judging ${name}.`);
    await race(cached, scaled(15));
    await checkpoint(
      cached,
      twin.port,
      allPages(shop).filter((_, at) => at % Math.ceil(1 / scale) === 0),
    );
    const { reads, pages } = cached.judge;
    const findings = [
      ...cached.judge.findings,
      ...plain.judge.findings.map((one) => `Without the cache: ${one}`),
    ];
    const cells = {
      'Requests, warm-up + measured': `${numberText(warmUp.length)} + ${numberText(plain.rounds.length * ROUND_REQUESTS)}`,
      ...statementCells(plain, cached, stats),
      ...timeCells(plain, cached),
      'Stale reads after a write': `${reads.stale} of ${numberText(reads.judged)}`,
      "Pages that differ from the twin's": `${pages.different} of ${numberText(pages.compared)}`,
    };
    const [stale, different] = [reads.stale, pages.different];
    await sabotage(cached, twin.port);
    if (reads.stale === stale || pages.different === different)
      findings.push('The judge has not noticed that the reader was stopped.');
    return { cells, findings };
  } finally {
    await Promise.all(deployments.map((one) => one.stop()));
  }
}

/** Each process knows only its own queries, but they get the same traffic. */
async function runAdvice({ processes, deployment }: Side): Promise<void> {
  const migration = (await processes[0].ask('advise')) as string;
  console.log(`\n${migration}`);
  for (const line of migration.split('\n')) if (/^[A-Z]/.test(line)) await deployment.postgres.sql(line);
}

function statementCells(plain: Side, cached: Side, stats: readonly FollowedStats[]): Record<string, string> {
  const count = (side: Side, ...purposes: Purpose[]): number =>
    side.statements.measured.filter((one) => purposes.includes(purposeOf(one))).length;
  const [before, after] = [plain, cached].map((side) =>
    count(side, 'read', 'read in a transaction', 'helper'),
  );
  const saved = (left: number): string => `${numberText(100 * (1 - left / before), 1)} %`;
  const causes = needlessReads(cached.statements, 'bypass').map((statement) => causeOf(statement, stats));
  const needless = Object.entries(CAUSES).map(([cause, text]) => [
    `of these, needless because ${text}`,
    numberText(causes.filter((one) => one === cause).length),
  ]);
  return {
    'Read statements': `${numberText(before)} → ${numberText(after)}`,
    'of these, in transactions': [plain, cached]
      .map((side) => numberText(count(side, 'read in a transaction')))
      .join(' → '),
    'of these, probes, session questions and analyses': numberText(count(cached, 'helper')),
    ...Object.fromEntries(needless),
    '**Saved**': `**${saved(after)}**`,
    'Best possible': saved(before - needlessReads(plain.statements, 'bypass').length),
    'Best possible if transactions were cached too': saved(
      before - needlessReads(plain.statements, 'cache').length,
    ),
    'Marks + checks': `${numberText(count(cached, 'mark'))} + ${numberText(count(cached, 'check'))}`,
  };
}

function timeCells(plain: Side, cached: Side): Record<string, string> {
  const both = (pick: (side: Side) => number): string =>
    [plain, cached].map((side) => numberText(pick(side), 1)).join(' → ');
  const rounds = (side: Side, of: keyof CpuMs): number[] =>
    side.rounds.map((round) => round[of] / ROUND_REQUESTS);
  const mean = (values: number[]): number => sum(values) / values.length;
  const cpu = (of: keyof CpuMs): string =>
    `${both((side) => mean(rounds(side, of)))} (${numberText(ratioSpread(rounds(cached, of), rounds(plain, of)).median, 2)})`;
  const p99 = (values: number[]): number =>
    [...values].sort((a, b) => a - b)[Math.ceil(values.length * 0.99) - 1];
  return {
    'CPU per request in PostgreSQL, ms': cpu('postgres'),
    'of this, for the log, marks and checks, ms': numberText(mean(rounds(cached, 'following')), 1),
    'in the application, ms': cpu('application'),
    'in the cache node, ms': numberText(mean(rounds(cached, 'node')), 1),
    'Log per request, bytes': [plain, cached]
      .map((side) => numberText(side.logBytes / (side.rounds.length * ROUND_REQUESTS)))
      .join(' → '),
    'Read, median, ms': both((side) => median(side.latenciesMs.reads)),
    'Read, p99, ms': both((side) => p99(side.latenciesMs.reads)),
    'Write, median, ms': both((side) => median(side.latenciesMs.writes)),
    'Write, p99, ms': both((side) => p99(side.latenciesMs.writes)),
  };
}

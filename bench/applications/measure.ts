/**
 * Measures one application in each situation, on a side without the cache and on one for each build.
 *
 *   start, warm up, modest, saturated, idle;   start behind proxies, warm up, distant;   judge
 *
 * A side spends each situation in one stretch of time, during which all its statements and all its CPU time count.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FollowedStats } from '#src/postgres/index.js';
import { sleep } from '../processes.js';
import type { Variant } from '../queries/side.js';
import { APPLICATIONS, type ApplicationName } from './applications.js';
import { Deployment, projectFile } from './deployment.js';
import { Judge } from './judge.js';
import type { ApplicationsOptions } from './main.js';
import { fill } from './seeding.js';
import { type Measurement, Side } from './side.js';
import { listStatements } from './statements.js';
import { type Api, allPages, type Seed, traffic, type Visit } from './traffic.js';
import { checkpoint, race, sabotage } from './trials.js';

export const SITUATIONS = ['modest', 'saturated', 'idle', 'distant'] as const;
export type Situation = (typeof SITUATIONS)[number];

/** A side that has waited for its turn gets this many reads first, which open its connections and wake its follower. */
const LEAD_IN_READS = 20;
const IDLE = { beforeMs: 10_000, measuredMs: 20_000 };
const PROFILED_REQUESTS = 200;

export interface Result extends Pick<Judge, 'reads' | 'pages'> {
  readonly name: ApplicationName;
  /** Each list has the order of the variants. */
  readonly measurements: ReadonlyMap<Situation, readonly Measurement[]>;
  /** It is empty if all answers were right, and the judge has noticed the sabotage. */
  readonly findings: readonly string[];
}

/** The first variant has no cache, and the second one is this build. */
export async function measureApplication(
  name: ApplicationName,
  variants: readonly Variant[],
  options: ApplicationsOptions,
): Promise<Result> {
  const api: Api = await import(projectFile(name, 'api.mjs').href);
  const deployments = await Promise.all(variants.map(({ cacheServer }) => Deployment.start(cacheServer)));
  let sides: Side[] = [];
  try {
    const seed = await fill(name, api, deployments);
    const { mix } = APPLICATIONS[name];
    sides = variants.map((variant, at) => new Side(variant, deployments[at], new Judge(api, mix, seed)));
    return await new Run(name, seed, sides, options).run();
  } finally {
    await Promise.all(sides.map((side) => side.stop()));
    await Promise.all(deployments.map((one) => one.stop()));
  }
}

class Run {
  readonly #name: ApplicationName;
  readonly #seed: Seed;
  readonly #sides: readonly Side[];
  readonly #options: ApplicationsOptions;
  readonly #startMs = performance.now();
  #draw: (count: number) => Visit[] = () => [];
  #leadIn: Visit[] = [];

  constructor(name: ApplicationName, seed: Seed, sides: readonly Side[], options: ApplicationsOptions) {
    this.#name = name;
    this.#seed = seed;
    this.#sides = sides;
    this.#options = options;
  }

  async run(): Promise<Result> {
    const measurements = new Map<Situation, Measurement[]>();
    for (const situation of this.#options.situations) {
      if (measurements.size === 0 || situation === 'distant') await this.#start(situation === 'distant');
      this.#say(situation);
      const measured = await this.#measure(situation);
      measurements.set(situation, measured);
      await this.#writeDetails(situation, measured);
    }
    return { name: this.#name, measurements, ...(await this.#judge()) };
  }

  /** Each start repeats the same requests, so that modest traffic can be compared with that at a distance. */
  async #start(isDistant: boolean): Promise<void> {
    this.#say('starting');
    await Promise.all(this.#sides.map((side) => side.start(this.#name, isDistant)));
    this.#say('warming up');
    this.#draw = traffic(APPLICATIONS[this.#name].mix, this.#seed);
    const visits = this.#visits('warmUp');
    this.#leadIn = visits.filter((visit) => 'page' in visit).slice(-LEAD_IN_READS);
    const warmUp = () =>
      Promise.all(this.#sides.map((side) => side.saturate(visits).then(() => side.becomeQuiet())));
    await warmUp();
    if (!this.#options.migrate) return;
    await Promise.all(this.#sides.slice(1).map(runAdvice));
    await warmUp();
  }

  async #measure(situation: Situation): Promise<Measurement[]> {
    const sides = this.#sides;
    const isSaturated = situation === 'saturated';
    const pauseMs = 1_000 / this.#options.rate;
    const visits = situation === 'idle' ? [] : this.#visits(isSaturated ? 'saturated' : 'paced');
    const takeTurns = isSaturated || (situation !== 'idle' && APPLICATIONS[this.#name].isHeavy);
    const stretch = async (side: Side, at: number) => {
      if (situation === 'idle')
        return sleep(IDLE.beforeMs).then(() => side.measure(() => sleep(IDLE.measuredMs)));
      // Sides that run together get their requests at different moments.
      await sleep((at * pauseMs) / sides.length);
      await side.pace(this.#leadIn, pauseMs);
      return side.measure(() =>
        (isSaturated ? side.saturate(visits) : side.pace(visits, pauseMs)).then(() => side.becomeQuiet()),
      );
    };
    const stretches: ReturnType<typeof stretch>[] = [];
    for (const [at, side] of sides.entries()) {
      stretches.push(stretch(side, at));
      if (takeTurns) await stretches[at];
    }
    return Promise.all((await Promise.all(stretches)).map((complete) => complete()));
  }

  async #writeDetails(situation: Situation, measurements: readonly Measurement[]): Promise<void> {
    const { details } = this.#options;
    if (details === undefined) return;
    const profiled = situation === 'saturated' ? this.#draw(PROFILED_REQUESTS) : undefined;
    for (const [at, side] of this.#sides.entries()) {
      const prefix = join(details, `${this.#name}-${situation}-${side.variant.title.replaceAll(' ', '-')}`);
      const { statements, needless } = measurements[at];
      const stats = await side.ask<FollowedStats>('stats');
      writeFileSync(`${prefix}.txt`, listStatements(statements, needless, stats));
      writeFileSync(
        `${prefix}.json`,
        JSON.stringify({ stats, advice: await side.ask('advise'), statements }),
      );
      for (const [process, profile] of (profiled ? await side.profile(profiled) : []).entries())
        writeFileSync(`${prefix}-${process}.cpuprofile`, JSON.stringify(profile));
    }
  }

  /** The twin starts only now, because its background jobs would add to the work of this side's PostgreSQL. */
  async #judge(): Promise<Pick<Result, 'reads' | 'pages' | 'findings'>> {
    this.#say('judging');
    const [plain, cached] = this.#sides;
    const { judge, deployment } = cached;
    const { scale } = this.#options;
    await Promise.all(this.#sides.filter((side) => side !== cached).map((side) => side.stop()));
    const twin = await deployment.startApplication(this.#name, { cacheUrl: undefined });
    await race(cached, Math.ceil(15 * scale));
    const compared = allPages(judge.mix, this.#seed).filter((_, at) => at % Math.ceil(1 / scale) === 0);
    await checkpoint(cached, twin.port, compared);
    const [reads, pages] = [{ ...judge.reads }, { ...judge.pages }];
    const findings = [...judge.findings, ...plain.judge.findings.map((one) => `Without the cache: ${one}`)];
    await sabotage(cached, twin.port);
    if (judge.reads.stale === reads.stale || judge.pages.different === pages.different)
      findings.push(`In ${this.#name}, the judge has not noticed that the reader was stopped.`);
    this.#say('finished');
    return { reads, pages, findings };
  }

  #visits(phase: 'warmUp' | 'paced' | 'saturated'): Visit[] {
    return this.#draw(100 * Math.ceil(APPLICATIONS[this.#name].hundreds[phase] * this.#options.scale));
  }

  #say(step: string): void {
    console.error(
      `${this.#name}, after ${Math.round((performance.now() - this.#startMs) / 1000)} s: ${step}`,
    );
  }
}

/** Each process knows only its own queries, but they get the same traffic. */
async function runAdvice(side: Side): Promise<void> {
  const [migration] = await side.ask<string>('advise');
  console.log(`\n${migration}`);
  for (const line of migration.split('\n')) if (/^[A-Z]/.test(line)) await side.deployment.postgres.sql(line);
}

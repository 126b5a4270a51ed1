/**
 * Three processes read through the cache while random faults occur, and no writer deletes anything. Every read is judged by both
 * promises. Afterwards, the faults end, and the cache must work again.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { sized } from '#test/harness/test-size.js';
import { Random } from '../../base/index.js';
import { type MutantName, mutants } from '../mutants.testkit.js';
import { PostgresWorld, SimulatedProcess } from '../postgres-world.testkit.js';
import type { Row, SimulatedPostgres, Transaction } from '../simulated-postgres.testkit.js';

const MAX_LAG_MS = 2_000;
/** After a switch, the previous primary can confirm marks for this long. */
const SWITCH_MS = 2_000;
const STEPS = 400;
const IDS = [1, 2, 3];
const TEAMS = [1, 2];

type Rows = ReadonlyMap<number, Row>;

/** The reads of the application, each with its dependency and its query. */
const queries = [
  ...IDS.map((id) => ({ rows: { id }, pick: (row: Row) => row.id === id })),
  ...TEAMS.map((team) => ({ rows: { team }, pick: (row: Row) => row.team === team })),
  { rows: true, pick: () => true },
].map(({ rows, pick }) => ({
  key: JSON.stringify(rows),
  dependsOn: { users: rows },
  run: (all: Rows) => String([...all.values()].filter(pick).map(({ version }) => version)),
}));

class Run {
  readonly world = new PostgresWorld();
  readonly violations: string[] = [];
  judged = 0;
  readonly #random: Random;
  readonly #processes: SimulatedProcess[];
  /** The states of the table, each with the time from which reads must not return an older one. */
  readonly #states: { rows: Rows; dueMs: number }[] = [];
  readonly #records = new Map<string, unknown>();
  #open: Transaction | undefined;
  #switchNoticedMs = 0;

  constructor(seed: number) {
    this.#random = new Random(seed);
    if (seed % 4 > 0) this.world.withChannel();
    this.world.delayMs = () => (this.#random.below(20) === 0 ? this.#random.below(80) : 1);
    this.#db.users.identity = ['id', 'team'];
    this.#processes = IDS.map(() => this.#newProcess());
    this.#record();
  }

  async step(): Promise<void> {
    const roll = this.#random.below(100);
    const at = this.#random.below(this.#processes.length);
    const process = this.#processes[at];
    if (roll < 60) for (const query of queries) this.#read(process, query);
    else if (roll < 78) this.#write();
    else if (roll < 86) this.#catchUp(process);
    else this.#pick(this.#faults(at))();
    // The processes doze during the long pauses.
    await this.world.pass(
      this.#pick(this.#random.below(25) === 0 ? [2_500, 22_000] : [0, 1, 3, 10, 50, 400]),
    );
  }

  async heal(): Promise<void> {
    const { world } = this;
    this.#commitOpen();
    this.#endFaults();
    this.#db.users.membership ??= 'healed';
    world.delayMs = () => 1;
    // A process looks for a switch only while it is in use, and invalidates all values when it finds one (see address-watch.ts).
    await world.keepReading(this.#processes, 21_000);
    await world.pass(15_000);
    assert.deepEqual(this.#processes.map(({ role }) => role).sort(), ['reader', 'spare', 'waiting']);
    await world.finish(this.#processes[0].user(1, { ttl: '1d' }));
    await world.pass(2_000);
    const before = world.queries;
    await world.finish(Promise.all(this.#processes.map((process) => process.user())));
    assert.equal(world.queries, before, 'values are cached again');
  }

  #faults(at: number): (() => void)[] {
    const { world } = this;
    const db = this.#db;
    const process = this.#processes[at];
    const replace = (stop: () => unknown) => () => {
      stop();
      this.#processes[at] = this.#newProcess();
    };
    return [
      replace(() => process.kill()),
      replace(() => process.cache.close()),
      () => process.isFrozen || process.freeze(),
      () => (process.isCutOff = true),
      () => db.shutDown(),
      () => world.failTagDeletes(true),
      () =>
        void (
          process.isFrozen ||
          process.cache
            .deleteByPrefix('nuthatch:pg1-' + this.#pick(['id', 'catalog', 'mark', 'reader', 'spare']))
            .catch(() => {})
        ),
      () => process.isFrozen || this.#damageCatalog(process),
      () => (db.users.identity = this.#pick([['id'], ['id', 'team']])),
      () => this.#changeSchema(() => (db.users.membership = this.#pick([undefined, `${db.lsn}`]))),
      () => this.#open ?? this.#changeSchema(() => db.begin().rewrite(db.users).commit()),
      () => this.#switch(),
      ...Array(8).fill(() => this.#endFaults()),
    ];
  }

  /** Evicts a key of the shared catalog, or brings back what it had at an earlier time, possibly on another server. */
  #damageCatalog({ cache }: SimulatedProcess): void {
    const key = `nuthatch:pg1-descriptions${this.#pick(['', ':0'])}`;
    const earlier = this.#records.get(key);
    const damage = async (): Promise<unknown> => {
      this.#records.set(key, await cache.get(key));
      return earlier === undefined ? cache.delete(key) : cache.set(key, earlier, { ttl: '1d' });
    };
    damage().catch(() => {});
  }

  /** The previous primary keeps running. */
  #switch(): void {
    this.#commitOpen();
    this.world.addresses.primary = this.#db.fork(this.#pick(['standby', 'logical copy'] as const));
    this.#switchNoticedMs = this.#nowMs + SWITCH_MS;
  }

  #endFaults(): void {
    this.#db.isDown = false;
    this.world.failTagDeletes(false);
    for (const process of this.#processes) {
      process.isCutOff = false;
      process.thaw();
    }
  }

  #changeSchema(change: () => unknown): void {
    change();
    this.#record();
  }

  /** A transaction may stay open, or invisible, until the next write. */
  #write(): void {
    const db = this.#db;
    if (this.#open !== undefined) {
      this.#commitOpen();
      return;
    }
    const transaction = db.begin();
    this.#open = transaction;
    if (this.#random.below(20) === 0) transaction.truncate(db.users);
    else transaction.write(db.users, this.#pick(IDS), this.#pick(TEAMS));
    this.#pick([
      () => {},
      () => transaction.logCommit(),
      () => this.#commitOpen(),
      () => this.#commitOpen(),
    ])();
  }

  #commitOpen(): void {
    this.#open?.commit();
    this.#open = undefined;
    this.#record();
  }

  #record(): void {
    const db = this.#db;
    this.#states.push({
      rows: new Map(db.rows(db.users)),
      dueMs: Math.max(this.#nowMs, this.#switchNoticedMs) + MAX_LAG_MS,
    });
  }

  #catchUp(process: SimulatedProcess): void {
    if (process.isFrozen || this.#nowMs < this.#switchNoticedMs) return;
    const state = this.#states[this.#states.length - 1];
    const onCaughtUp = () => (state.dueMs = Math.min(state.dueMs, this.#nowMs));
    process.followed.caughtUp().then(onCaughtUp, () => {});
  }

  #read(process: SimulatedProcess, { key, dependsOn, run }: (typeof queries)[number]): void {
    if (process.isFrozen) return;
    const startMs = this.#nowMs;
    const oldest = Math.max(
      0,
      this.#states.findLastIndex(({ dueMs }) => dueMs <= startMs),
    );
    const judge = (value: string): void => {
      this.judged++;
      if (!this.#states.slice(oldest).some(({ rows }) => run(rows) === value))
        this.violations.push(`A read of ${key} at ${startMs} ms returned the versions '${value}'.`);
    };
    const load = () => process.select(this.#db.users, run);
    process.followed.getOrLoad(key, load, { dependsOn }).then(judge, () => {});
  }

  #newProcess(): SimulatedProcess {
    const cache = this.#pick([
      {},
      { near: { maxBytes: '1mb' } },
      { ttl: '1s', staleWhileRevalidate: '1h' },
    ] as const);
    return new SimulatedProcess(this.world, { cache, maxLagMs: MAX_LAG_MS });
  }

  get #db(): SimulatedPostgres {
    return this.world.addresses.primary;
  }

  get #nowMs(): number {
    return this.world.caches.time.now();
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)];
  }
}

async function simulate(seed: number): Promise<Run> {
  const run = new Run(seed);
  for (let step = 0; step < STEPS; step++) await run.step();
  return run;
}

const seeds = Number(process.env['POSTGRES_SEEDS'] ?? sized({ usual: 8, full: 100 }));

for (let seed = 1; seed <= seeds; seed++)
  test(`no read breaks a promise under random faults, with the seed ${seed}`, async () => {
    const run = await simulate(seed);
    assert.deepEqual(run.violations, []);
    assert.ok(run.judged > STEPS, 'enough reads were judged');
    await run.heal();
  });

for (const name of [
  'invalidatesBeforeVisible',
  'trustsForever',
  'keepsValuesAfterGap',
  'keepsFirstServer',
] satisfies MutantName[])
  test(`the simulation detects the mutant ${name}`, async (t) => {
    t.onTestFinished(mutants[name]());
    for (let seed = 1; seed <= 30; seed++) if ((await simulate(seed)).violations.length > 0) return;
    assert.fail('No seed has detected it.');
  });

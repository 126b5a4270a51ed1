/** The CPU time and the latency of single calls. Each side has its own process, and the processes take turns. */
import { findProgram, titleOf } from '../node/servers.js';
import { inTurns, medianOf, numberText, type Table } from '../postgres/rounds.js';
import { RIVALS_REMEDY, rivalVersion } from '../rival-packages.js';
import { ratioSpread, sum } from '../statistics.js';
import type { Setup, Traffic, Turn } from './application-process.js';
import type { QueriesOptions } from './main.js';
import { type Application, type Side, type Variant, withSides } from './side.js';
import type { Shape } from './workload.js';

/** The compiler needs several thousand calls before the CPU time of a call is steady. */
const WARM_UP_ROUNDS = 10;
const ROUNDS = 9;
const TURN_SECONDS = 0.1;
const KEYS = 300;
const SHAPES = { row: 'primary key', join: 'join of 20 rows', wide: '5 rows of 30 columns, as from an ORM' };
const OUTCOMES: Record<Case['outcome'], { readonly call: Traffic['call']; readonly name?: string }> = {
  hit: { call: 'read' },
  miss: { call: 'read', name: 'Miss' },
  off: { call: 'unique', name: 'Turned off' },
  transaction: { call: 'transaction', name: 'Transaction with 5 reads' },
  tracked: { call: 'read', name: 'Tracked without `cache`' },
};
const HEAD = [
  '',
  'CPU ratio',
  'latency ratio',
  'CPU in µs: application + PostgreSQL + cache',
  'latency, µs',
  'calls with that outcome',
];

interface Case {
  /** A pool that is only tracked has no outcomes of its own. */
  readonly outcome: keyof Turn['shares'] | 'tracked';
  readonly shape: Shape;
}

interface Contestant {
  readonly side: Side;
  readonly application: Application;
}

type MeasuredTurn = Turn & { readonly postgresUs: number; readonly cacheUs: number };

export function measureHits(variants: readonly Variant[], options: QueriesOptions): Promise<Table> {
  const rival = findRival(options);
  const hits = (...shapes: Shape[]) => shapes.map((shape): Case => ({ outcome: 'hit', shape }));
  return withSides([...variants, ...rival], async (sides) => {
    await Promise.all(sides.map((side) => side.fillRoles()));
    const rows = await compare(
      sides.slice(0, variants.length),
      { client: 'pg' },
      hits('row', 'join', 'wide'),
      options,
    );
    if (rival.length > 0)
      for (const orm of ['TypeORM', 'Drizzle'] as const)
        rows.push(...(await compare(sides, { client: orm }, hits('row', 'join'), options)));
    return { head: HEAD, rows };
  });
}

export function measureMisses(variants: readonly Variant[], options: QueriesOptions): Promise<Table> {
  const casesOf = (...outcomes: Case['outcome'][]) =>
    outcomes.flatMap((outcome) => (['row', 'join'] as const).map((shape) => ({ outcome, shape })));
  return withSides(variants, async (sides) => {
    await Promise.all(sides.map((side) => side.fillRoles()));
    const cached = await compare(sides, { client: 'pg' }, casesOf('miss', 'off', 'transaction'), options);
    const tracked = await compare(sides, { client: 'pg', cache: false }, casesOf('tracked'), options);
    return { head: HEAD, rows: [...cached, ...tracked] };
  });
}

/** Returns the variant in which each ORM uses its own cache, unless something that it needs is missing. */
function findRival({ server = 'redis-server' }: QueriesOptions): Variant[] {
  const cacheServer = rivalVersion('typeorm')
    ? findProgram(server, server, [])
    : `The ORMs are skipped. To install them, run: ${RIVALS_REMEDY}`;
  if (typeof cacheServer !== 'string')
    return [{ title: `its own cache on ${titleOf(cacheServer)}`, cacheServer }];
  console.log(cacheServer);
  return [];
}

/** Returns a row for each case and side. The first side has no cache, and the others are compared with it. */
async function compare(
  sides: readonly Side[],
  setup: Pick<Setup, 'client' | 'cache'>,
  cases: readonly Case[],
  { scale }: QueriesOptions,
): Promise<string[][]> {
  const contestants = await Promise.all(
    sides.map(async (side) => ({ side, application: await side.start(setup) })),
  );
  const rows: string[][] = [];
  for (const { outcome, shape } of cases) {
    const { call, name = setup.client } = OUTCOMES[outcome];
    const title = `${name}, ${SHAPES[shape]}`;
    const traffic: Traffic = {
      call,
      shape,
      keys: KEYS,
      ...(outcome !== 'miss' && { seconds: TURN_SECONDS }),
    };
    await Promise.all(
      contestants.map(async (one) => {
        await one.application('fill', traffic);
        for (let round = 0; round < WARM_UP_ROUNDS * scale; round++)
          await takeTurn(one, outcome, {
            ...traffic,
            ...(outcome !== 'miss' && { seconds: 3 * TURN_SECONDS }),
          });
      }),
    );
    const results = await inTurns(contestants, ROUNDS * scale, (one) => takeTurn(one, outcome, traffic));
    const digests = await Promise.all(contestants.map(({ application }) => application('digest', traffic)));
    if (new Set(digests).size > 1) throw new Error(`A cache has returned wrong rows for: ${title}`);
    for (const [at, turns] of results.entries()) {
      const share = outcome === 'tracked' ? '' : shareOf(turns, outcome);
      const cells = cellsOf(turns, results[0]);
      rows.push(
        at === 0 ? [`**${title}**, no cache`, ...cells, ''] : [sides[at].variant.title, ...cells, share],
      );
    }
  }
  return rows;
}

async function takeTurn(
  { side, application }: Contestant,
  outcome: Case['outcome'],
  traffic: Traffic,
): Promise<MeasuredTurn> {
  // A miss is a reload after a change. The hits in between keep the statement from turning itself off.
  await application(outcome === 'miss' ? 'fill' : 'awaitHit', traffic);
  if (outcome === 'miss') await application('changeAll', traffic);
  let turn!: Turn;
  const { postgres, node } = await side.deployment.cpuDuring([], async () => {
    turn = await application('run', traffic);
  });
  return { ...turn, postgresUs: (1000 * postgres) / turn.calls, cacheUs: (1000 * node) / turn.calls };
}

function shareOf(turns: readonly Turn[], outcome: keyof Turn['shares']): string {
  return `${numberText((100 * sum(turns.map(({ shares }) => shares[outcome]))) / turns.length, 1)} %`;
}

function cellsOf(turns: readonly MeasuredTurn[], plain: readonly MeasuredTurn[]): string[] {
  const ratio = (pick: (turn: Turn) => number) =>
    numberText(ratioSpread(turns.map(pick), plain.map(pick)).median, 3);
  const us = (pick: (turn: MeasuredTurn) => number, digits = 0) => medianOf(pick, digits)(turns);
  return [
    ratio((turn) => turn.cpuUsPerCall),
    ratio((turn) => turn.medianMs),
    [us((turn) => turn.cpuUsPerCall, 1), us((turn) => turn.postgresUs), us((turn) => turn.cacheUs)].join(
      ' + ',
    ),
    us((turn) => 1000 * turn.medianMs, 1),
  ];
}

/** The CPU time of single queries and the duration of a write. Each way has its own process, and the processes take turns. */
import { inTurns, numberText } from '../postgres/rounds.js';
import type { RunningScript } from '../processes.js';
import { markdownTable } from '../results.js';
import { median, ratioSpread, sum } from '../statistics.js';
import { type CpuMs, Deployment } from './deployment.js';
import type { Outcome, Step, Way } from './queries-process.js';

/** The compiler needs several thousand calls before the CPU time of a call is steady. */
const WARM_UP_TURNS = 8;
const ROUNDS = 7;
const MIN_SHARE_AS_INTENDED = 0.95;
const SHAPES = { row: 'Primary key', join: 'Join of 20 rows' };
const WAYS: Record<Way, string> = {
  plain: 'without the cache',
  'server hit': 'hit with `near: false`',
  'near hit': 'hit in the default near cache',
  miss: 'miss',
  off: 'turned off',
};
const SCHEMA = `
CREATE TABLE teams (id integer PRIMARY KEY, name text NOT NULL, visits integer NOT NULL);
CREATE TABLE users (id integer PRIMARY KEY, team_id integer NOT NULL REFERENCES teams, name text NOT NULL, visits integer NOT NULL);
INSERT INTO teams SELECT id, 'Team ' || id, 0 FROM generate_series(0, 1999) id;
INSERT INTO users SELECT id, id / 20, 'User ' || id, 0 FROM generate_series(0, 39999) id;
CREATE INDEX ON users (team_id);
CREATE PUBLICATION nuthatch FOR TABLE teams, users;
ANALYZE`;

type Turn = Outcome & CpuMs;

export async function measureQueries(scale: number): Promise<string> {
  console.error('Measuring single queries.');
  const deployment = await Deployment.start(true);
  try {
    await deployment.postgres.sql(SCHEMA);
    const start = (way: Way): Promise<RunningScript> => deployment.startScript('queries-process.js', { way });
    // The first two processes become the reader and the spare, so that those whose CPU time is measured do not.
    await start('off');
    const writer = await start('off');
    const processes = await Promise.all((Object.keys(WAYS) as Way[]).map(start));
    const rounds = Math.ceil(ROUNDS * scale);

    const rows: string[][] = [];
    for (const [shape, title] of Object.entries(SHAPES) as [Step['shape'], string][]) {
      for (let turn = 0; turn < WARM_UP_TURNS; turn++)
        await Promise.all(
          processes.map((one) => takeTurn(deployment, one, { shape, atOnce: turn % 2 === 0 ? 10 : 1 })),
        );
      const columns: string[][] = [];
      for (const atOnce of [10, 1])
        columns.push(
          cellsOf(await inTurns(processes, rounds, (one) => takeTurn(deployment, one, { shape, atOnce }))),
        );
      rows.push(
        ...Object.values(WAYS).map((way, at) => [
          at === 0 ? `**${title}**, ${way}` : way,
          ...columns.map((cells) => cells[at]),
        ]),
      );
    }
    const writesMs = await inTurns(
      [processes[0], writer],
      rounds,
      (one) => one.ask({ action: 'write' }) as Promise<number>,
    );
    rows.push(['**Write**, median, ms', '', writesMs.map((all) => numberText(median(all), 2)).join(' → ')]);
    return markdownTable(
      ['CPU in µs: application + PostgreSQL + node', '10 at a time', 'One at a time'],
      rows,
    );
  } finally {
    await deployment.stop();
  }
}

async function takeTurn(
  deployment: Deployment,
  one: RunningScript,
  step: Omit<Step, 'action'>,
): Promise<Turn> {
  await one.ask({ ...step, action: 'prepare' });
  const cpu = await deployment.cpuDuring([one], () => one.ask({ ...step, action: 'read' }));
  return { ...cpu, ...((await one.ask({ action: 'count' })) as Outcome) };
}

/** The first way is the plain one, to which the others are compared. A cell says so if its calls have gone another way. */
function cellsOf(ways: readonly Turn[][]): string[] {
  const us = (turns: Turn[], of: keyof CpuMs): number[] =>
    turns.map((turn) => (1000 * turn[of]) / turn.calls);
  return ways.map((turns, at) => {
    const parts = (['application', 'postgres', 'node'] as const).map((of) =>
      numberText(median(us(turns, of))),
    );
    const ratio = ratioSpread(us(turns, 'application'), us(ways[0], 'application')).median;
    const share = sum(turns.map((turn) => turn.asIntended)) / sum(turns.map((turn) => turn.calls));
    const warning =
      share < MIN_SHARE_AS_INTENDED ? `, for only ${numberText(100 * share)} % of the calls` : '';
    return at === 0
      ? parts.slice(0, 2).join(' + ')
      : `${parts.join(' + ')} (${numberText(ratio, 2)})${warning}`;
  });
}

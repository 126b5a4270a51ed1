/** Changes rows all the time, and records the commits. The writers know nothing of the cache. */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { nowNs } from '../../harness/rows.js';
import type { Seeded } from '../../harness/seeded.js';
import type { History } from './history.js';
import { currentSignup, drawUser, QUIET_ROWS, type QUIET_TABLES, TEAMS } from './schema.js';

/** While the standby is paused, each writer has one commit that is in the log but not visible. */
const WRITERS = 8;
const MAX_PAUSE_MS = 200;
/** A commit with `synchronous_commit = off` is visible before it is in the log. */
const ASYNCHRONOUS_SHARE = 0.1;
/** These classes of SQLSTATE mean that the test itself is wrong: invalid data, a broken constraint or invalid SQL. */
const MISTAKE = /^(22|23|42)/;

type QuietTable = (typeof QUIET_TABLES)[number];

export class Writers {
  readonly #pool: pg.Pool;
  readonly #random: Seeded;
  readonly #history: History;
  readonly #loops: Promise<void>[];
  #isStopped = false;

  constructor(url: string, random: Seeded, history: History, onProblem: (problem: string) => void) {
    this.#pool = new pg.Pool({ connectionString: url, max: WRITERS + 1 })
      .on('error', () => {})
      .on('connect', (client) => client.on('error', () => {}));
    this.#random = random;
    this.#history = history;
    this.#loops = Array.from({ length: WRITERS }, () => this.#keepWriting(onProblem));
  }

  /** Runs statements that affect all subjects of a quiet table, in one transaction. */
  changeTable(table: QuietTable, statements: string): Promise<void> {
    const subjects = `SELECT '${table}:' || generate_series(0, ${QUIET_ROWS - 1})`;
    return this.#commit(`${statements}; ${raising(subjects)}`);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    await this.#pool.end();
  }

  async #keepWriting(onProblem: (problem: string) => void): Promise<void> {
    while (!this.#isStopped) {
      const setting = this.#random.chance(ASYNCHRONOUS_SHARE) ? 'SET LOCAL synchronous_commit = off;' : '';
      await this.#commit(setting + raising(this.#drawChange())).catch((error) => {
        if (MISTAKE.test(error.code)) onProblem(`A write has failed: ${error.message}`);
      });
      await sleep(this.#random.below(MAX_PAUSE_MS));
    }
  }

  /** Returns a statement that changes rows. Its result names the affected subjects, separated by spaces. */
  #drawChange(): string {
    const random = this.#random;
    const [user, other, team] = [drawUser(random), drawUser(random), random.below(TEAMS)];
    const share = random.fraction();
    if (share < 0.4)
      return `INSERT INTO users VALUES (${user}, ${team}) ON CONFLICT (id) DO UPDATE SET team_id = ${team} RETURNING 'users:' || id`;
    if (share < 0.5) return `DELETE FROM users WHERE id = ${user} RETURNING 'users:' || id`;
    if (share < 0.8)
      return `UPDATE orders SET user_id = ${other} WHERE user_id = ${user} AND id = (SELECT min(id) FROM orders WHERE user_id = ${user})
        RETURNING 'orders:${user} orders:${other}'::text`;
    if (share < 0.86) return `UPDATE teams SET score = score + 1 WHERE id = ${team} RETURNING 'teams:' || id`;
    if (share < 0.88) return `INSERT INTO settings DEFAULT VALUES RETURNING 'settings'::text`;
    return `INSERT INTO signups VALUES (${currentSignup()}) ON CONFLICT DO NOTHING RETURNING 'signups:' || id`;
  }

  async #commit(statements: string): Promise<void> {
    const results = [await this.#pool.query(statements)].flat();
    const acknowledgedNs = nowNs();
    for (const { subject, version } of results.at(-1)?.rows ?? [])
      this.#history.commits.push({ subject, version, acknowledgedNs });
  }
}

/** Extends a statement, so that it also raises the versions of the subjects that it returns. */
function raising(statement: string): string {
  return `WITH changed (subjects) AS (${statement})
    INSERT INTO versions SELECT DISTINCT string_to_table(subjects, ' '), (TABLE era) FROM changed ORDER BY 1
    ON CONFLICT (subject) DO UPDATE SET version = greatest(versions.version + 1, excluded.version) RETURNING *`;
}

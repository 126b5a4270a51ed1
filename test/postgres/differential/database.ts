/** The schema of the differential test, and random writes to it. There are no foreign keys, so joins also meet missing rows. */
import type { Seeded } from '../../harness/seeded.js';

/** The number of different keys of each kind. */
export type Sizes = Readonly<Record<'team' | 'user' | 'post' | 'item', number>>;

/** A small application, in which a team has five users, a user has two posts, and a post has two comments. */
export const ORDINARY: Sizes = { team: 20, user: 100, post: 200, item: 400 };
/** With so few rows, a missing dependency soon causes a stale result. */
export const TINY: Sizes = { team: 4, user: 6, post: 6, item: 8 };

export type Kind = keyof Sizes | 'email' | 'token' | 'score';

interface Table {
  readonly rows: keyof Sizes;
  readonly key: Readonly<Record<string, Kind>>;
  readonly others: Readonly<Record<string, Kind>>;
}

const TABLES: Readonly<Record<string, Table>> = {
  teams: { rows: 'team', key: { id: 'team' }, others: { owner_id: 'user', score: 'score' } },
  users: {
    rows: 'user',
    key: { id: 'user' },
    others: { team_id: 'team', boss_id: 'user', email: 'email', score: 'score' },
  },
  posts: { rows: 'post', key: { id: 'post' }, others: { user_id: 'user', score: 'score' } },
  comments: {
    rows: 'item',
    key: { id: 'item' },
    others: { post_id: 'post', user_id: 'user', score: 'score' },
  },
  memberships: { rows: 'post', key: { team_id: 'team', user_id: 'user' }, others: { score: 'score' } },
  events: { rows: 'item', key: { id: 'item' }, others: { user_id: 'user', score: 'score' } },
  notes: { rows: 'post', key: { id: 'post' }, others: { team_id: 'team', score: 'score' } },
  sessions: { rows: 'user', key: { token: 'token' }, others: { user_id: 'user', score: 'score' } },
};

/** The tables `memberships` and `sessions` always keep the default replica identity. */
export const FULL_IDENTITIES = [
  'teams',
  'users',
  'posts',
  'comments',
  'events',
  'events0',
  'events1',
  'notes',
]
  .map((table) => `ALTER TABLE ${table} REPLICA IDENTITY FULL;`)
  .join('');

/** The two partitions order their columns differently. */
export const SCHEMA = `
  CREATE TABLE teams (id int PRIMARY KEY, owner_id int, score int);
  CREATE TABLE users (id int PRIMARY KEY, team_id int, boss_id int, email varchar(50), score int);
  CREATE TABLE posts (id int PRIMARY KEY, user_id int, score int);
  CREATE TABLE comments (id int PRIMARY KEY, post_id int, user_id int, score int);
  CREATE TABLE memberships (team_id int, user_id int, score int, PRIMARY KEY (team_id, user_id));
  CREATE TABLE events (id bigint PRIMARY KEY, user_id smallint, score int) PARTITION BY HASH (id);
  CREATE TABLE events0 PARTITION OF events FOR VALUES WITH (MODULUS 2, REMAINDER 0);
  CREATE TABLE events1 (score int, user_id smallint, id bigint NOT NULL);
  ALTER TABLE events ATTACH PARTITION events1 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
  CREATE TABLE notes (id int PRIMARY KEY, team_id int, score int);
  CREATE TABLE sessions (token uuid PRIMARY KEY, user_id int, score int);
  ${Object.entries(TABLES)
    .flatMap(([table, { others }]) =>
      Object.keys(others).flatMap((column) =>
        column === 'score' ? [] : `CREATE INDEX ON ${table} (${column});`,
      ),
    )
    .join('')}
  ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
  CREATE POLICY active ON notes USING (EXISTS (SELECT FROM teams t WHERE t.id = team_id AND t.score > 20));
  CREATE VIEW profiles AS SELECT u.id, u.team_id, t.owner_id, u.score + t.score AS score FROM users u LEFT JOIN teams t ON t.id = u.team_id;
  CREATE VIEW totals WITH (security_barrier) AS SELECT user_id, sum(score)::int AS score FROM posts GROUP BY user_id;
  CREATE VIEW cards AS SELECT p.id, p.owner_id, t.score FROM profiles p LEFT JOIN totals t ON t.user_id = p.id;
  CREATE VIEW ranks AS SELECT id, team_id, rank() OVER (ORDER BY score)::int AS score FROM users;
  CREATE VIEW activity AS SELECT id, user_id, score FROM posts UNION ALL SELECT id, user_id, score FROM comments;
  GRANT SELECT ON ALL TABLES IN SCHEMA public TO app;
  CREATE PUBLICATION nuthatch FOR TABLE ${Object.keys(TABLES)};`;

export class RandomData {
  readonly #random: Seeded;
  readonly #sizes: Sizes;

  constructor(random: Seeded, sizes: Sizes) {
    this.#random = random;
    this.#sizes = sizes;
  }

  value(kind: Kind): number | string {
    if (kind === 'email') return `User${this.value('user')}@example.com`;
    if (kind === 'token') return String(this.value('user')).padStart(32, 'A');
    return 1 + this.#random.below(kind === 'score' ? 100 : this.#sizes[kind]);
  }

  /** Returns statements that fill the tables. About one key in seven stays unused. */
  fill(): string {
    const inserts = Object.entries(TABLES).map(([name, { rows, key }]) =>
      this.#insert(name, this.#sizes[rows] * (Object.keys(key).length === 1 ? 2 : 1)),
    );
    return `${inserts.join(';')}; ANALYZE ${Object.keys(TABLES)}`;
  }

  /** Returns an insert, a delete, or an update of any column. It changes nothing if its new key is taken. */
  write(): { table: string; text: string } {
    const table = this.#random.pick(Object.keys(TABLES));
    const { key, others } = TABLES[table];
    const keys = Object.keys(key);
    const offset = `(SELECT floor(count(*) * ${this.#random.fraction()}) FROM ${table})`;
    const row = `(${keys}) = (SELECT ${keys} FROM ${table} ORDER BY ${keys} OFFSET ${offset} LIMIT 1)`;
    const [column, kind] = this.#random.pick(Object.entries(others));
    const newKey = Object.values(key).map((one) => `'${this.value(one)}'`);
    const isFree = `NOT EXISTS (SELECT FROM ${table} WHERE (${keys}) = (${newKey}))`;
    const text = this.#random.pick([
      `DELETE FROM ${table} WHERE ${row}`,
      `UPDATE ${table} SET (${keys}) = ROW(${newKey}) WHERE ${row} AND ${isFree}`,
      ...Array(4).fill(this.#insert(table, 1)),
      ...Array(4).fill(`UPDATE ${table} SET ${column} = ${this.#nullable(kind)} WHERE ${row}`),
    ]);
    return { table, text };
  }

  #insert(table: string, length: number): string {
    const { key, others } = TABLES[table];
    const rows = Array.from({ length }, () => [
      ...Object.values(key).map((kind) => `'${this.value(kind)}'`),
      ...Object.values(others).map((kind) => this.#nullable(kind)),
    ]);
    return `INSERT INTO ${table} (${Object.keys({ ...key, ...others })}) VALUES (${rows.join('), (')}) ON CONFLICT DO NOTHING`;
  }

  #nullable(kind: Kind): string {
    return this.#random.chance(0.1) ? 'NULL' : `'${this.value(kind)}'`;
  }
}

/** Queries, and what the analysis must find for them. */

export const SCHEMA = `
  CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
  CREATE TABLE teams (id int PRIMARY KEY, owner_id bigint, name text COLLATE "POSIX");
  CREATE TABLE users (id int PRIMARY KEY, team_id int, email varchar(50) COLLATE "C" UNIQUE, token uuid UNIQUE, age int, born date);
  CREATE TABLE posts (id bigint PRIMARY KEY, user_id int, team_id int);
  CREATE TABLE labels (name text PRIMARY KEY, alias text COLLATE loose, user_id int);
  CREATE TABLE notes (id int PRIMARY KEY, user_id int);
  CREATE TABLE salaries (id int PRIMARY KEY, user_id int);
  CREATE TABLE drafts (id int PRIMARY KEY, user_id int);
  CREATE TABLE animals (id int PRIMARY KEY);
  CREATE TABLE cats () INHERITS (animals);
  CREATE TABLE events (id int PRIMARY KEY, user_id int) PARTITION BY RANGE (id);
  CREATE TABLE events0 (user_id int, id int NOT NULL);
  ALTER TABLE events ATTACH PARTITION events0 DEFAULT;
  CREATE SCHEMA later;
  CREATE TABLE later."Odd one" ("a""b" int PRIMARY KEY, "User" int);
  CREATE INDEX ON users (team_id);
  CREATE INDEX ON posts (user_id);
  ALTER TABLE users REPLICA IDENTITY FULL;
  ALTER TABLE posts REPLICA IDENTITY FULL;
  ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own ON notes USING (user_id IN (SELECT owner_id FROM teams WHERE id = 10));
  CREATE VIEW members AS SELECT u.id, t.name FROM users u JOIN teams t ON t.id = u.team_id;
  CREATE VIEW paid AS TABLE salaries;
  CREATE VIEW clock AS SELECT 'now'::text::timestamp;
  CREATE SEQUENCE counter;
  CREATE FUNCTION liar(int, int) RETURNS int IMMUTABLE RETURN (SELECT max(id) FROM posts);
  CREATE FUNCTION frozen() RETURNS timestamptz IMMUTABLE LANGUAGE internal AS 'now';
  CREATE FUNCTION small(text) RETURNS text IMMUTABLE STRICT LANGUAGE internal AS 'lower';
  CREATE OPERATOR ### (function = liar, leftarg = int, rightarg = int);
  CREATE AGGREGATE later.total(int) (sfunc = liar, stype = int);
  CREATE DOMAIN checked AS int CHECK (liar(VALUE, 1) > 0);
  CREATE TYPE mood AS ENUM ('good');
  CREATE FUNCTION mood_json(mood) RETURNS json RETURN to_json(liar(1, 1));
  CREATE CAST (mood AS json) WITH FUNCTION mood_json;
  INSERT INTO teams VALUES (10, 2, 'ada'), (20, 1, 'b');
  INSERT INTO users VALUES (1, 10, 'ada'), (2, 20, 'bob'), (3, NULL, 'cy');
  INSERT INTO posts SELECT n, CASE n WHEN 1 THEN 1 ELSE 2 END, 10 FROM generate_series(1, 202) n;
  INSERT INTO labels VALUES ('ada', 'ADA', 3);
  INSERT INTO events VALUES (1, 2);
  INSERT INTO later."Odd one" VALUES (1, 3);
  CREATE TABLE pages (tenant_id int, id int, slug text, title text, author_id int REFERENCES users, state text, topic text, day date,
    PRIMARY KEY (tenant_id, id), UNIQUE (tenant_id, slug));
  CREATE INDEX ON pages (topic);
  INSERT INTO pages SELECT n % 2, n, 'page' || n, 'title' || n, CASE WHEN n <= 2 THEN 1 WHEN n <= 500 THEN 2 END, 'live', n % 5
    FROM generate_series(1, 2000) n;
  CREATE TABLE likes (page_id int, user_id int, PRIMARY KEY (page_id, user_id));
  INSERT INTO likes VALUES (1, 2), (1, 3), (2, 1);
  CREATE INDEX ON notes (user_id);
  ANALYZE pages;
  CREATE PUBLICATION nuthatch FOR TABLE pages, likes, teams, users, posts, labels, notes, salaries, ONLY animals, events, later."Odd one";
  CREATE ROLE app;
  CREATE ROLE guest;
  CREATE FUNCTION later.uid() RETURNS text LANGUAGE sql AS $$ SELECT current_setting('jwt.claims', true)::json ->> 'sub' $$;
  CREATE TABLE secrets (owner text);
  CREATE TABLE perks ();
  CREATE TABLE plans ();
  ALTER TABLE secrets ENABLE ROW LEVEL SECURITY;
  ALTER TABLE perks ENABLE ROW LEVEL SECURITY;
  ALTER TABLE plans ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own ON secrets USING (owner = later.uid());
  CREATE POLICY own ON perks TO app USING (true);
  CREATE POLICY own ON plans TO app USING (current_setting('App.Tenant') = 'a');
  GRANT SELECT ON perks TO guest;
  CREATE VIEW me AS SELECT session_user;
  CREATE FUNCTION hidden() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM Secrets, me, perks); END';
  CREATE FUNCTION setting(text) RETURNS text RETURN current_setting('app.' || $1);
  GRANT USAGE ON SCHEMA later TO app;
  GRANT SELECT ON ALL TABLES IN SCHEMA public, later TO app;
  REVOKE SELECT ON salaries FROM app;`;

/**
 * A string lists rows as `table.column=values`, whole tables by their name, untrusted functions, `@settings` and `+definitions`. A pattern is
 * matched against the reasons.
 */
export type Example = readonly [sql: string, expected: string | RegExp, parameters?: readonly unknown[]];

const UUID = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11';
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);
const users = (filter: string): string => `SELECT * FROM users u WHERE ${filter}`;
const join = (type: string, rest: string): string =>
  `SELECT FROM users u ${type} JOIN teams t ON t.id = u.team_id ${rest}`;
const outside = (subquery: string): string => `SELECT * FROM (${subquery}) s WHERE id = 1`;
const named = (name: string): Example => [
  `WITH "${name}" AS (SELECT id, 1 AS "${name}" FROM users) SELECT FROM "${name}" WHERE id = 1`,
  'users.id=1',
];

export const EXAMPLES: Readonly<Record<string, readonly Example[]>> = {
  equalities: [
    [users('id = $1'), 'users.id=7', [' 07']],
    [users('id = $1'), 'users.id=', [null]],
    [users('id = $1'), 'users', []],
    [users('email = $1'), /parameter whose value is not certain/, [{}]],
    [users('id IN (1, -2, 5000000000)'), 'users.id=-2,1,5000000000'],
    [users('id IN ($1, $2, 3)'), 'users.id=1,2,3', [1, 2n]],
    [users('id = ANY ($1)'), 'users.id=1,2', [[1, null, 2]]],
    [users('email = ANY ($1)'), 'users', ['{a,b}']],
    [users('id = ANY ($1)'), /500 or more keys/, [upTo(500)]],
    [users('id = ALL ($1)'), 'users', [[]]],
    [users(`email IN ('a', 'b')`), 'users.email=a,b'],
    [users(`token = '${UUID.toUpperCase()}'`), `users.token=${UUID}`],
    [users('team_id = 10 AND id = 1'), 'users.id=1'],
    [users('team_id = 10 OR id = 1 AND age > 1'), 'users.id=1 users.team_id=10'],
    [users('(id, age) IN ((1, 2), (3, 4))'), 'users.id=1,3'],
    [users('id = 1 OR age > 1'), 'users'],
    [users('id > 1'), /does not limit this table/],
    [users('NOT id = 1'), 'users'],
    [users('id = 1.0'), 'users'],
    [users('id = team_id'), 'users'],
    [users(`email = 'adam'::varchar(3)`), 'users'],
    [users(`email = 'ada '::bpchar`), 'users'],
    [users(`email = E'é'`), 'users'],
    [users(`email = 'ADA' COLLATE loose`), 'users'],
    [`SELECT FROM labels a JOIN labels b ON b.name = a.alias WHERE a.name = 'a'`, /under a collation/],
    [users('age = 1'), /has no index.* CREATE INDEX CONCURRENTLY ON public.users \(age\)/],
    [
      'SELECT FROM teams WHERE owner_id = 1',
      /ON public.teams \(owner_id\); by itself and outside a transaction.$/,
    ],
  ],
  'look-up columns': [
    [`SELECT FROM pages WHERE slug = 'page7'`, 'pages.id=7 pages.slug=page7'],
    [
      `SELECT FROM pages WHERE tenant_id = 1 AND slug IN ('page7', 'page8')`,
      'pages.id=7 pages.slug=page7,page8',
    ],
    [`SELECT FROM pages WHERE tenant_id = 1 AND slug = 'none'`, 'pages.id= pages.slug=none'],
    [`SELECT FROM pages WHERE slug = 'page7' AND id = 7`, 'pages.id=7'],
    [`SELECT FROM pages WHERE slug = 'page7' AND title = $1`, 'pages.id=7 pages.slug=page7', [{}]],
    [`SELECT FROM pages WHERE slug = 'page7' OR id = 9`, 'pages.id=7,9 pages.id=9 pages.slug=page7'],
    ['SELECT count(*) FROM pages WHERE author_id = 1', 'pages.author_id=1 pages.id=1,2'],
    ['SELECT FROM pages WHERE author_id = 2', 'pages.author_id=2 (or any update)'],
    [
      `SELECT FROM pages WHERE topic = $1`,
      /more than 200 rows.* ALTER TABLE public.pages REPLICA IDENTITY FULL/,
      ['1'],
    ],
    [
      `SELECT FROM pages WHERE slug = ANY ($1) AND tenant_id = 1`,
      'pages.tenant_id=1',
      [upTo(499).map((n) => `page${n}`)],
    ],
    ['SELECT FROM notes WHERE user_id = 2', 'notes.user_id=2 (or any update) teams.id=10 +definitions'],
    [
      `SELECT FROM users u JOIN pages p ON author_id = u.id JOIN likes ON page_id = p.id WHERE email = 'ada'`,
      'likes.page_id=1,2 pages.author_id=1 pages.id=1,2 users.email=ada',
    ],
  ],
  reasons: [
    [
      `SELECT FROM pages WHERE tenant_id = 1 AND title = 'a'`,
      /same tenant_id, which are about \d+.* ON public.pages USING hash \(title\)/,
    ],
    ['SELECT FROM pages WHERE tenant_id IN (0, 1)', /about 2000. That is most of the table.$/],
    [`SELECT FROM pages WHERE state = 'live'`, /a large part of the table has the same value there.$/],
    [
      `SELECT FROM likes JOIN pages p ON p.id = page_id WHERE title = 'a'`,
      /^The query joins this table to public.pages. The query compares the column title, but that column has no index/,
    ],
    [
      `SELECT FROM likes JOIN pages p ON p.id = page_id WHERE day = '2020-01-01'`,
      /^The query limits neither this table nor/,
    ],
  ],
  joins: [
    [join('', 'WHERE u.id = 1 AND u.age > 99'), 'teams.id=10 users.id=1'],
    [join('', 'WHERE u.id = 1 AND u.age = 99'), 'teams.id= users.id=1'],
    [join('', 'WHERE u.id = 3'), 'teams.id= users.id=3'],
    [join('', 'WHERE t.id = 99'), 'teams.id=99 users.team_id=99'],
    [
      join('', ''),
      /^(The query limits neither this table nor those that it is joined to [^.]+. [^.]+. ?){2}$/,
    ],
    [join('', 'WHERE u.id = 1 OR t.id = 10'), 'teams users'],
    [join('', 'WHERE u.id = $1'), 'teams users', ['0x1']],
    [join('', 'JOIN users o ON o.id = t.owner_id WHERE u.id = 1'), 'teams.id=10 users.id=1 users.id=2'],
    [join('LEFT', 'WHERE u.id = 1'), 'teams.id=10 users.id=1'],
    [join('LEFT', 'AND u.id = 1'), 'teams users'],
    [join('LEFT', 'AND t.id = 10 WHERE t.id IS NULL'), 'teams.id=10 users'],
    [join('LEFT', 'AND t.id = 10 WHERE t.id = 10 OR u.age = 1'), 'teams.id=10 users'],
    [join('RIGHT', 'AND u.id = 1'), 'teams users.id=1'],
    [join('FULL', 'AND u.id = 1 AND t.id = 10'), 'teams users'],
    [join('FULL', 'WHERE u.id = 1'), 'teams.id=10 users.id=1'],
    ['SELECT FROM users JOIN posts USING (id) WHERE id = 1', 'posts.id=1 users.id=1'],
    ['SELECT FROM users FULL JOIN teams USING (id) WHERE id = 1', 'teams users'],
    ['SELECT FROM posts p JOIN teams t ON t.id = p.team_id WHERE user_id = 2', /more than 200 rows/],
    [
      'SELECT FROM posts p, teams t, users u WHERE user_id = 2 AND t.id = p.team_id AND u.id = owner_id',
      'posts.user_id=2 teams users',
    ],
    [
      'SELECT FROM teams t, labels l, users u WHERE t.id = 10 AND l.name = t.name AND u.id = l.user_id',
      'labels.name=ada teams.id=10 users.id=3',
    ],
  ],
  subqueries: [
    [outside('SELECT id, count(*) FROM users GROUP BY id'), 'users.id=1'],
    [outside('SELECT DISTINCT id, generate_series(1, 2) FROM users'), 'users.id=1'],
    [outside('SELECT max(id) AS id FROM users'), 'users'],
    [outside('SELECT id FROM users LIMIT 1'), 'users'],
    [outside('SELECT id FROM users OFFSET 1'), 'users'],
    [outside('SELECT id, rank() OVER (ORDER BY age) FROM users'), 'users'],
    [outside('SELECT DISTINCT ON (age) id FROM users'), 'users'],
    [outside('SELECT id FROM users GROUP BY ROLLUP (id)'), 'users'],
    [outside('SELECT id FROM users UNION SELECT id FROM teams WHERE id = 10'), 'teams.id=10 users'],
    ['SELECT FROM users u LEFT JOIN LATERAL (SELECT u.id WHERE u.id = 1) s ON s.id = 1', 'users'],
    [users('id IN (SELECT user_id FROM posts WHERE id = 1)'), 'posts.id=1 users.id=1'],
    [users('id = 1 AND (age > 1 OR team_id IN (SELECT id FROM teams))'), 'teams.id=10 users.id=1'],
    [users('id = 1 AND team_id IN (SELECT id FROM teams LIMIT 1)'), 'teams users.id=1'],
    [
      users(
        'id IN (SELECT user_id FROM posts WHERE id = 1 UNION (SELECT owner_id FROM teams WHERE id = 10 EXCEPT SELECT user_id FROM events WHERE id = 1))',
      ),
      'events.id=1 posts.id=1 teams.id=10 users.id=1,2',
    ],
    [
      users(
        'id IN (SELECT user_id FROM posts WHERE id = 1 UNION ALL SELECT length(name) FROM teams WHERE id = 10)',
      ),
      'posts.id=1 teams.id=10 users',
    ],
    [users('id = 1 AND id NOT IN (SELECT user_id FROM posts)'), 'posts users.id=1'],
    [users('id = 1 AND (id IN (SELECT user_id FROM posts)) IS NULL'), 'posts users.id=1'],
    [users('id = (SELECT owner_id FROM teams WHERE id = 10)'), 'teams.id=10 users.id=2'],
    [users('EXISTS (SELECT FROM posts WHERE id = 1 AND user_id = u.id)'), 'posts.id=1 users.id=1'],
    [users('NOT EXISTS (SELECT FROM posts WHERE id = 1 AND user_id = u.id)'), 'posts.id=1 users'],
    [users('EXISTS (SELECT count(*) FROM posts WHERE id = 1 AND user_id = u.id)'), 'posts.id=1 users'],
    ['WITH c AS (TABLE users) SELECT FROM c a, c b WHERE a.id = 1 AND b.id = 2', 'users.id=1 users.id=2'],
    ['WITH c AS (TABLE users) SELECT FROM c a, c b WHERE a.id = 1', 'users'],
    ['WITH unused AS (TABLE users) SELECT', 'users'],
    [
      outside(
        'WITH RECURSIVE c AS (SELECT id FROM teams WHERE id = 10 UNION SELECT u.id FROM users u, c WHERE team_id = c.id) TABLE c',
      ),
      'teams.id=10 users',
    ],
  ],
  'the forms of ORMs': [
    [
      join('LEFT', 'WHERE (t.id = $1 AND t.id IS NOT NULL) AND 1=1 OFFSET $2'),
      'teams.id=10 users.team_id=10',
      [10, 0],
    ],
    [
      `SELECT t.data FROM users u LEFT JOIN LATERAL (SELECT json_build_array(t.id, t.name) AS data
        FROM (SELECT * FROM teams WHERE id = u.team_id LIMIT $1) t) t ON true WHERE u.id = $2 LIMIT $3`,
      'teams.id=20 users.id=2',
      [1, 2, 1],
    ],
    [
      'SELECT DISTINCT d.id FROM (SELECT u.id FROM users u LEFT JOIN posts ON user_id = u.id WHERE u.id = $1) d ORDER BY 1 LIMIT 1',
      'posts.user_id=1 users.id=1',
      [1],
    ],
  ],
  'a count of a relation': [
    [
      `SELECT FROM pages p LEFT JOIN (SELECT page_id, count(*) FROM users u LEFT JOIN likes ON u.id = user_id GROUP BY page_id) c
        ON p.id = c.page_id WHERE p.id = 1`,
      'likes.page_id=1 pages.id=1 users.id=2,3',
    ],
    [
      `SELECT FROM pages p JOIN (SELECT u.age, count(*) FROM users u LEFT JOIN likes ON u.id = user_id AND page_id = 1 GROUP BY 1) c
        ON p.id > c.age WHERE p.id = 1`,
      'likes.page_id=1 pages.id=1 users',
    ],
    [
      `SELECT FROM pages p RIGHT JOIN (SELECT page_id FROM users u LEFT JOIN likes ON u.id = user_id AND page_id = 1) c
        ON p.id = c.page_id`,
      'likes.page_id=1 pages.id=1 users',
    ],
  ],
  'kinds of relations': [
    ['SELECT FROM members WHERE id = 1', 'teams.id=10 users.id=1 +definitions'],
    ['SELECT FROM notes WHERE id = 1', 'notes.id=1 teams.id=10 +definitions'],
    ['SELECT FROM notes n JOIN users u ON u.id = user_id WHERE n.id = 1', /row-level security/],
    ['SELECT FROM paid p JOIN users u ON u.id = user_id WHERE p.id = 1', /may not read/],
    ['SELECT FROM drafts d JOIN users u ON u.id = user_id WHERE d.id = 1', 'drafts users'],
    ['SELECT FROM animals WHERE id = 1', 'animals'],
    ['SELECT FROM events WHERE id = 1', 'events.id=1'],
    [
      'SELECT FROM events0 e JOIN users u ON u.id = user_id WHERE e.id = 1',
      'events.id=1 users.id=2 +definitions',
    ],
    [
      'SELECT FROM "Odd one" JOIN users ON id = "User" WHERE "a""b" = 1',
      'later.Odd one.a"b=1 users.id=3 +definitions',
    ],
    ...[
      '('.repeat(63),
      '{'.repeat(39),
      `a${')'.repeat(60)}`,
      '(é'.repeat(21),
      'a b '.repeat(15),
      ':a',
      '[',
      '<>',
      'a\nb',
    ].map(named),
  ],
  functions: [
    [
      `SELECT json_agg(lower(email)), to_char(max(born), 'Y'), current_setting('role'), user FROM users WHERE id = 1`,
      'users.id=1 @current_user',
    ],
    ['SELECT 1 LIMIT liar(1, 1)', 'liar() +definitions'],
    ['VALUES (1), (1 ### 1)', 'liar() +definitions'],
    [`SELECT frozen(), small('A')`, 'frozen() +definitions'],
    ['select version();', ''],
    ['SELECT later.total(1)', 'later.total() +definitions'],
    ['SELECT 1::checked', 'liar() +definitions'],
    [`SELECT to_json('good'::mood)`, 'mood_json() +definitions'],
    [`SELECT random(), query_to_xml('TABLE users', true, true, '')`, 'query_to_xml() random()'],
  ],
  'settings of the session': [
    ['TABLE plans', 'plans @app.tenant +definitions'],
    ['TABLE perks', 'perks @current_user +definitions'],
    ['TABLE secrets', 'secrets later.uid() @jwt.claims +definitions'],
    ['TABLE me', '@session_user +definitions'],
    ['SELECT hidden()', 'hidden() @current_user @jwt.claims @session_user +definitions'],
    [`SELECT setting('a')`, 'setting() @* +definitions'],
    ['SELECT current_role', '@current_user'],
    [`SELECT pg_has_role('guest', 'USAGE')`, 'pg_has_role() @current_user'],
    ['SELECT current_setting($1, true)', '@app.user', ['app.user']],
    ['SELECT current_setting(email) FROM users', 'users @*'],
    [
      `SELECT current_setting('TimeZone'), current_schema, current_catalog, set_config('a.b', '', true)`,
      '+definitions',
    ],
  ],
  'the clock': [
    ['SELECT now(), clock_timestamp()', 'now()'],
    ['SELECT CURRENT_DATE', 'now()'],
    ['SELECT age(born) FROM users', 'users now()'],
    ['SELECT email::date FROM users', 'users now()'],
    ['TABLE clock', 'now() +definitions'],
    [users(`born = 'Today'`), 'users now()'],
    [users(`born = E'to\\x64ay'`), 'users now()'],
    [users(`born = '2020-01-01'`), 'users'],
    [users(`email = 'today'`), 'users.email=today'],
    [users(`born = ANY (ARRAY['2020-01-01', 'today']::date[])`), 'users now()'],
    [users('born = ANY ($1)'), 'users now()', [['yesterday']]],
    [users('born = $1'), 'users now()', [{ toJSON: () => 'today' }]],
    [users('born = $1'), 'users', [new Date(0)]],
    [users('born = $1::text::date'), 'users now()', [Buffer.from('today')]],
    [users('born <@ $1::daterange'), 'users now()', ['[today,)']],
    [users('born = $1::text::date'), 'users now()', ['now']],
    [users('born = $1::text::date'), 'users', ['2020-01-01']],
  ],
  'queries that cannot be followed': [
    [outside('SELECT id FROM users FOR SHARE'), 'writes'],
    ['WITH gone AS (DELETE FROM users RETURNING xmin) SELECT', 'writes'],
    ['SELECT 1 INTO copy', 'writes'],
    ['SELECT xmin FROM users', /^The query reads the system column xmin/],
    ['SELECT FROM pg_class', /system catalog pg_catalog.pg_class/],
    ['TABLE counter', /sequence public.counter/],
    ['TABLE scratch', /temporary table/],
    ['SELECT FROM users TABLESAMPLE SYSTEM (1)', /TABLESAMPLE/],
    [`SELECT 'users'::regclass`, /type regclass/],
    [
      `WITH c0 AS (SELECT), ${upTo(30).map((n) => `c${n} AS (SELECT FROM c${n - 1} a, c${n - 1} b)`)} TABLE c30`,
      /too large/,
    ],
    [`SELECT FROM ${upTo(201).map((n) => `teams t${n}`)}`, /too large/],
    [`SELECT 1${' + 1'.repeat(200)}`, /too deeply nested/],
  ],
};

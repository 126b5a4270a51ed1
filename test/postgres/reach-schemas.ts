/** The schemas and statements of reach.long.test.ts: a table of awkward cases, and a generator. */
import fc from 'fast-check';

const table = (name: string): string =>
  `CREATE TABLE ${name} (id int PRIMARY KEY, n int); INSERT INTO ${name} VALUES (1, 0), (2, 0);`;
const trigger = (name: string, on: string, body: string, when = 'BEFORE INSERT OR UPDATE'): string => `
  CREATE FUNCTION ${name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN coalesce(NEW, OLD); END $$;
  CREATE TRIGGER ${name} ${when} ON ${on} FOR EACH ROW EXECUTE FUNCTION ${name}();`;
const LONG = 'é'.repeat(31);
const PUBLISHED = ['a', 'b', '"Odd ""x"""', LONG, 'jobs', 'stamped', 'moved', 'spread'];

export const AWKWARD_SCHEMA = `
  CREATE EXTENSION "uuid-ossp"; CREATE EXTENSION citext; CREATE EXTENSION pgcrypto; CREATE EXTENSION dblink; CREATE SCHEMA s;
  ${[...PUBLISHED, 's.jobs', 'owner', 'logs', 'ruled', 'roled', 'dynamic', 'muted', 'indexed', 'guarded', 'base'].map(table).join('')}
  CREATE TABLE kid (id int PRIMARY KEY REFERENCES owner ON DELETE CASCADE ON UPDATE CASCADE); INSERT INTO kid VALUES (1);
  CREATE TABLE orphan (id int PRIMARY KEY, kid int REFERENCES kid ON DELETE SET NULL ON UPDATE CASCADE); INSERT INTO orphan VALUES (1, 1);
  CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE); INSERT INTO tree VALUES (1, NULL), (2, 1);
  CREATE TABLE parted (id int PRIMARY KEY, n int) PARTITION BY LIST (id); CREATE TABLE s.piece PARTITION OF parted DEFAULT;
  CREATE TABLE nine PARTITION OF parted FOR VALUES IN (9); INSERT INTO parted VALUES (1, 0);
  CREATE TABLE heir (PRIMARY KEY (id)) INHERITS (base); INSERT INTO heir VALUES (3, 0);
  CREATE FUNCTION bump() RETURNS int LANGUAGE sql AS 'UPDATE public.b SET n = n + 1 RETURNING n';
  CREATE FUNCTION s.bump() RETURNS int LANGUAGE sql AS 'SELECT 1';
  CREATE FUNCTION atomic() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT bump(); END;
  CREATE FUNCTION atomic_write() RETURNS void LANGUAGE sql BEGIN ATOMIC UPDATE a SET n = (SELECT max(n) FROM b); UPDATE logs SET n = 1; END;
  CREATE FUNCTION defaulted(x int DEFAULT bump()) RETURNS int LANGUAGE sql AS 'SELECT x';
  CREATE FUNCTION step(int, int) RETURNS int LANGUAGE sql AS 'SELECT bump()'; CREATE AGGREGATE total(int) (sfunc = step, stype = int);
  CREATE FUNCTION field(logs) RETURNS int LANGUAGE sql AS 'SELECT bump()';
  CREATE FUNCTION lying(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN IF $1 = 5 THEN RETURN public.bump(); END IF; RETURN 0; END';
  CREATE FUNCTION ranged() RETURNS void LANGUAGE plpgsql AS 'BEGIN FOR i IN 1..bump() LOOP NULL; END LOOP; END';
  CREATE FUNCTION opened() RETURNS void LANGUAGE plpgsql AS
    'DECLARE c refcursor; x int; BEGIN OPEN c FOR UPDATE a SET n = 1 RETURNING n; FETCH c INTO x; END';
  CREATE FUNCTION nested() RETURNS void LANGUAGE plpgsql AS $$ BEGIN DO 'BEGIN PERFORM bump(); END'; END $$;
  CREATE FUNCTION copied() RETURNS int LANGUAGE sql AS 'SELECT 1 AS n INTO made; SELECT 1';
  CREATE INDEX ON indexed (lying(n));
  CREATE TABLE numbered (id int DEFAULT bump()); CREATE TABLE checked (id int CHECK (bump() > 0));
  CREATE TABLE computed (id int, n int GENERATED ALWAYS AS (lying(id)) STORED);
  CREATE TABLE set_by_default (v text DEFAULT set_config('app.x', '1', false));
  CREATE TABLE set_by_check (v text CHECK (set_config('app.x', v, false) <> ''));
  CREATE TABLE session (sid uuid DEFAULT uuid_generate_v4(), salt text DEFAULT gen_salt('bf'), mail citext, "execute" int, refresh int);
  CREATE VIEW over_a AS SELECT n AS id, id AS n FROM a; CREATE VIEW bumping AS SELECT bump(); CREATE VIEW locking AS TABLE a FOR UPDATE;
  CREATE VIEW fake AS SELECT 1 AS id; CREATE RULE also AS ON UPDATE TO ruled DO ALSO UPDATE a SET n = n + 1;
  ALTER TABLE guarded ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON guarded USING (EXISTS (TABLE bumping));
  GRANT ALL ON guarded, bumping, b TO guest;
  ${trigger('stamp', 'stamped', "NEW.n := 7; RAISE NOTICE 'set, update a'")}
  ${trigger('move', 'moved', 'NEW.id := 8')}
  ${trigger('spread', 'spread', 'DELETE FROM spread WHERE id = 2', 'AFTER UPDATE')}
  ${trigger('audit', 'nine', 'INSERT INTO a VALUES (9, 9) ON CONFLICT (id) DO UPDATE SET n = 1', 'AFTER INSERT')}
  ${trigger('enter', 'roled', 'IF true THEN SET ROLE guest; END IF')}
  ${trigger('guess', 'dynamic', "EXECUTE 'UPDATE ' || 'b SET n = 5'")}
  ${trigger('mute', 'muted', 'PERFORM bump()')} ALTER TABLE muted DISABLE TRIGGER mute;
  ${trigger('instead', 'fake', 'PERFORM bump()', 'INSTEAD OF INSERT')}
  CREATE PUBLICATION nuthatch FOR TABLE ${PUBLISHED}, kid, orphan, tree, parted, heir`;

/** These statements must reach exactly the tables that they change, and must be exact about the session. */
export const EXACT = [
  'UPDATE a SET n = 1',
  'update ONLY (public."a") set n = 1',
  'UPDATE /* b */ postgres . public . A * AS b SET n = 1',
  'UPDATE "Odd ""x""" SET n = 1',
  `UPDATE ${LONG}éé SET n = 1`,
  'DELETE FROM ONLY a USING b',
  'INSERT INTO a SELECT id + 5, n FROM b',
  'WITH x AS (DELETE FROM a RETURNING *) INSERT INTO b SELECT id + 5, n FROM x',
  'MERGE INTO owner USING a ON a.id = owner.id WHEN MATCHED THEN DELETE',
  'MERGE INTO owner USING a ON a.id = owner.id WHEN MATCHED AND a.id = 2 THEN UPDATE SET n = 1 WHEN MATCHED THEN UPDATE SET id = 5',
  'INSERT INTO owner VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET id = 3',
  'INSERT INTO owner VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = excluded.id',
  'DELETE FROM owner',
  'UPDATE owner SET (n, id) = (1, id + 5)',
  'UPDATE owner SET n = id WHERE id = 1',
  'UPDATE parted SET id = 9',
  'UPDATE s.piece SET n = 1',
  'UPDATE base SET n = 1',
  'UPDATE s.jobs SET n = 1',
  'UPDATE stamped SET n = 1',
  'UPDATE moved SET n = 1 WHERE id = 1',
  'UPDATE spread SET n = 1 WHERE id = 1',
  'DELETE FROM tree WHERE id = 1',
  'UPDATE b SET n = 1 WHERE id = 1 RETURNING bump()',
  'UPDATE over_a SET id = 1 WHERE id = 0',
  'UPDATE roled SET n = 1',
  'UPDATE muted SET n = 1',
  'DELETE FROM dynamic',
  'DELETE FROM ruled',
  'INSERT INTO fake VALUES (1)',
  'INSERT INTO numbered DEFAULT VALUES',
  'INSERT INTO checked VALUES (1)',
  'INSERT INTO computed VALUES (5)',
  'INSERT INTO indexed VALUES (5, 5)',
  'INSERT INTO set_by_default DEFAULT VALUES',
  "INSERT INTO set_by_check VALUES ('1')",
  "INSERT INTO session (mail, execute, refresh) VALUES ('update a set', 1, 1)",
  'SELECT bump()',
  'SELECT s.bump()',
  'SELECT atomic()',
  'SELECT atomic_write()',
  'SELECT defaulted()',
  'SELECT total(id) FROM logs',
  'SELECT l.field FROM logs l',
  'SELECT ranged()',
  'SELECT opened()',
  'TABLE bumping',
  'TABLE locking',
  'SET ROLE guest; TABLE guarded',
  'DECLARE c CURSOR FOR SELECT bump(); FETCH c',
  'COPY (UPDATE a SET n = 1 RETURNING n) TO STDOUT',
  "SELECT 1; UPDATE b SET n = 2; SELECT ';'",
  "select set_config('app.x','1',TRUE); set local role guest;",
  'SET search_path to s; SELECT * FROM public.a;',
  'SELECT * FROM a FOR UPDATE OF a',
  'SELECT pg_advisory_xact_lock(1)',
  'EXPLAIN ANALYZE UPDATE a SET n = 1',
  'EXPLAIN UPDATE a SET n = 1',
  'CREATE TEMP TABLE t AS SELECT bump()',
  'NOTIFY a',
];

/** These must also flag exactly the rows that they change. */
export const BY_KEY = [
  'UPDATE a SET n = 1 WHERE id = 1',
  "DELETE FROM public.a x WHERE (x.id IN (1, '02') AND n BETWEEN 0 AND 1) RETURNING *",
  'UPDATE a SET n = bump() * 0 FROM logs WHERE logs.id = 1 AND a.id = 2',
  'DELETE FROM kid WHERE id = 1',
  'DELETE FROM stamped WHERE id = 2::int8',
];

export const TOO_WIDE = [
  'UPDATE U&"\\0061" SET n = 1',
  'UPDATE ruled SET n = 1',
  'UPDATE dynamic SET n = 1',
  'UPDATE parted SET n = 1',
  'SELECT nested()',
  'UPDATE logs SET n = copied() WHERE id = 1',
  "SELECT query_to_xml('SELECT bump()', true, true, '')",
  'SELECT dblink_get_connections()',
  'CREATE TEMP VIEW v AS TABLE a; UPDATE v SET n = 1',
  'PREPARE p AS UPDATE a SET n = 1; EXECUTE p; DEALLOCATE p',
  'TRUNCATE a',
  'ALTER TABLE a ADD m int',
];

/** Each of these changes the map. They are applied one after another. */
export const MIGRATIONS = [
  'ALTER TABLE muted ENABLE TRIGGER mute',
  'DROP TRIGGER mute ON muted',
  'ALTER TABLE ruled DISABLE RULE also',
  'CREATE RULE never AS ON DELETE TO logs DO INSTEAD NOTHING',
  'ALTER TABLE owner RENAME id TO key',
  'ALTER TABLE owner RENAME TO holder',
  'ALTER TABLE holder SET SCHEMA s',
  'ALTER SCHEMA s RENAME TO z',
  'ALTER TABLE logs RENAME n TO m',
  'ALTER TABLE logs ADD FOREIGN KEY (id) REFERENCES a ON DELETE CASCADE',
  'ALTER TABLE logs ALTER m SET DEFAULT bump()',
  'ALTER TABLE numbered ALTER id SET DEFAULT 1',
  'ALTER TABLE muted ADD CHECK (lying(n) = 0)',
  'CREATE INDEX ON ruled (n) WHERE lying(n) = 0',
  'ALTER TABLE heir NO INHERIT base',
  'ALTER TABLE parted DETACH PARTITION nine',
  'CREATE TABLE fresh ()',
  'ALTER PUBLICATION nuthatch ADD TABLE muted WHERE (id > 0)',
  'ALTER FUNCTION bump RENAME TO bumped',
  'CREATE OR REPLACE VIEW bumping AS SELECT 1 AS bump',
  'ALTER POLICY p ON guarded USING (atomic() > 0)',
  'CREATE DOMAIN counted AS int DEFAULT atomic()',
  'ALTER DOMAIN counted ADD CHECK (defaulted() > 0)',
  'ALTER PUBLICATION nuthatch RENAME TO other',
];

const TABLES = ['public.t0', 'public.t1', 'public.t2', 's.t0', 's.t1', 's.t3'];
const anyTable = fc.constantFrom(...TABLES);
const anyName = fc.constantFrom(...TABLES, 't0', 't1', 'T2', '"t3"', 'v0', 'v1', 'part');
const anyCall = fc.constantFrom('f0()', 'f1()', 's.f0()', 'public.f0()');
const anyValue = fc.oneof(fc.constantFrom('1', '2', 'n + 1'), anyCall);
const anyCondition = fc.constantFrom(
  'true',
  'id = 1',
  'id IN (2, 3)',
  'id = 1 OR id = 2',
  '(id = 3) AND n >= 0',
  'NOT id = 1',
);
const anyWrite = fc
  .tuple(anyName, anyValue, anyCondition)
  .chain(([name, value, condition]) =>
    fc.constantFrom(
      `UPDATE ${name} SET n = ${value} WHERE ${condition}`,
      `UPDATE ${name} SET id = id + 10 WHERE ${condition}`,
      `DELETE FROM ${name} WHERE ${condition}`,
      `INSERT INTO ${name} (id) VALUES (7)`,
      `INSERT INTO ${name} AS x (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET id = x.id + 20`,
    ),
  );
const anyBody = fc.oneof(
  { arbitrary: anyWrite, weight: 5 },
  fc.constantFrom("SET app.x = '1'", 'PERFORM f1()', 'PERFORM * FROM v1'),
);
const anyAction = fc.constantFrom('CASCADE', 'SET NULL');
const anyEvent = fc.constantFrom('INSERT', 'UPDATE', 'DELETE');

export const BASE_SCHEMA = `
  CREATE SCHEMA s; SET search_path = public, s; CREATE PUBLICATION nuthatch;
  ${TABLES.slice(1)
    .map((name) => `CREATE TABLE ${name} (id int PRIMARY KEY, n int, up int);`)
    .join('')}
  CREATE TABLE t0 (id int PRIMARY KEY, n int, up int) PARTITION BY LIST (id);
  CREATE TABLE part PARTITION OF t0 FOR VALUES IN (1, 2); CREATE TABLE rest PARTITION OF t0 DEFAULT;
  ${TABLES.map((name) => `INSERT INTO ${name} SELECT i, 0, i % 3 + 1 FROM generate_series(1, 3) i;`).join('')}
  ${['f0', 'f1', 's.f0'].map((name) => `CREATE FUNCTION ${name}() RETURNS int LANGUAGE sql AS 'SELECT 1';`).join('')}`;

/** PostgreSQL rejects some of the generated migrations and statements, which are then skipped. */
export const anyMigration: fc.Arbitrary<string> = fc.oneof(
  fc
    .tuple(anyTable, anyTable, anyAction, anyAction)
    .map(
      ([child, parent, onDelete, onUpdate]) =>
        `ALTER TABLE ${child} ADD FOREIGN KEY (up) REFERENCES ${parent} ON DELETE ${onDelete} ON UPDATE ${onUpdate}`,
    ),
  fc
    .tuple(
      fc.nat(999),
      anyName,
      fc.oneof(anyBody, fc.constant('NEW.id := NEW.id + 30')),
      fc.constantFrom('BEFORE', 'AFTER'),
      anyEvent,
    )
    .map(([number, on, body, time, event]) =>
      trigger(`g${number}`, on, `IF pg_trigger_depth() < 3 THEN ${body}; END IF`, `${time} ${event}`),
    ),
  fc
    .tuple(anyCall, anyBody)
    .map(
      ([call, body]) =>
        `CREATE OR REPLACE FUNCTION ${call} RETURNS int LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN 1; END $$`,
    ),
  fc
    .tuple(fc.nat(1), anyName, anyValue)
    .map(
      ([number, name, value]) =>
        `CREATE OR REPLACE VIEW v${number} AS SELECT id, n, ${value} AS extra FROM ${name}`,
    ),
  fc
    .tuple(anyTable, anyTable, anyCall, anyEvent, anyWrite)
    .chain(([name, other, call, event, write]) =>
      fc.constantFrom(
        `ALTER TABLE ${name} INHERIT ${other}`,
        `ALTER TABLE ${name} ALTER n SET DEFAULT ${call}`,
        `ALTER TABLE ${name} ADD CHECK (${call} > 0) NOT VALID`,
        `ALTER TABLE ${name} DISABLE TRIGGER USER`,
        `CREATE RULE r AS ON ${event} TO ${name} DO ALSO ${write}`,
      ),
    ),
);
export const anyPublished: fc.Arbitrary<string[]> = fc.subarray(TABLES, { minLength: 2 });
export const anyStatement: fc.Arbitrary<string> = fc.oneof(
  { arbitrary: anyWrite, weight: 6 },
  anyCall.map((call) => `SELECT ${call}`),
  anyName.map((name) => `TABLE ${name}`),
  fc.tuple(anyWrite, anyWrite).chain(([a, b]) => fc.constantFrom(`${a}; ${b}`, `WITH w AS (${a}) ${b}`)),
);

/** What the doctor and the dashboard's server make of summaries that are planted in a real node, and of users that may not read them. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'vitest';
import { startDashboard } from '#src/admin/dashboard/dashboard.js';
import { Viewer } from '#src/admin/dashboard/viewer.testkit.js';
import { keysOf } from '#src/postgres/summary/summary.pure.js';
import { checkoutPath } from '../deployment/loopback-network.js';
import { ask } from '../harness/node-info.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { startNuthatch } from '../harness/servers.js';

const ESCAPE = '\u001b[2J';

/** Starts a node with the user `monitor` of the docs. The user `queries` also has the rules that the docs give for the summaries. */
async function startNode(t: TestContext) {
  const page = (name: string): string => readFileSync(checkoutPath(`docs/server/${name}.md`), 'utf8');
  const [monitor] = /(?<=^user monitor on \S+ ).*/m.exec(page('users')) ?? assert.fail();
  const [patterns] = /^%R~\*:pg1.*/m.exec(page('dashboard')) ?? assert.fail();
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-summaries-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'users.acl');
  const users = `user monitor on >pw ${monitor}\nuser queries on >pw ${monitor} resetkeys ${patterns}\n`;
  writeFileSync(file, users, { mode: 0o600 });
  const node = await startNuthatch(['--acl-file', file]);
  const { port } = node;
  t.onTestFinished(() => node.stop());
  return {
    port,
    doctor: (...flags: string[]) => nuthatch(['cluster', 'doctor', '--port', `${port}`, ...flags]),
    async watch(username: string): Promise<Viewer> {
      const nodes = [{ host: '127.0.0.1', port }];
      const dashboard = await startDashboard({
        nodes,
        access: () => ({ username, password: 'pw' }),
        port: 0,
      });
      const viewer = new Viewer(dashboard.url);
      t.onTestFinished(() => dashboard.close());
      t.onTestFinished(() => viewer.close());
      return viewer;
    },
    /** The last process is the reader. Each has served 1 of 10 statements. */
    async plant(follower: string, count: number, fields: object = {}): Promise<void> {
      const keys = keysOf(follower);
      const ids = Array.from({ length: count }, (_, at) => `p${at}`);
      const summaries = ids.flatMap((id, pid) => {
        const role = pid === count - 1 ? 'reader' : 'waiting';
        const state = { id, pid, role, host: 'web', program: 'app.js', current: true, cachesQueries: true };
        return [keys.summary(id), JSON.stringify({ ...state, recent: { served: 1, passed: 9 }, ...fields })];
      });
      await ask(port, 'MSET', ...summaries, keys.processes, JSON.stringify({ ids }), keys.reader, '1');
    },
  };
}

test.concurrent('the doctor prints the status, escapes it, and does not fail for a problem of an application', async (t) => {
  const { port, doctor, plant } = await startNode(t);
  assert.deepEqual(Object.keys(JSON.parse((await doctor('--json')).stdout)), ['findings', 'misses']);
  await ask(port, 'SET', 'shop:nuthatch:pg1-id', 'id');
  assert.match((await doctor()).stdout.replaceAll('\n', ' '), /no summary was found/);

  await plant('shop:nuthatch', 2, {
    problems: [ESCAPE],
    statements: [{ query: `SELECT ${ESCAPE}`, passed: 9 }],
  });
  const { code, stdout } = await doctor('--user', 'queries', '--password', 'pw');
  assert.equal(code, 0);
  assert.match(stdout, /^risky .* have 1 problem\.\n.*served +2 \(10\.0%\).*Statement +SELECT \\/s);
  assert.ok(!stdout.includes(ESCAPE));

  await ask(port, 'DEL', keysOf('shop:nuthatch').reader);
  const { findings, postgres } = JSON.parse((await doctor('--json')).stdout);
  assert.equal(findings[0].kind, 'postgres-problems');
  assert.equal(postgres.followers[0].findings[0], 'No process is reading the log.');
});

test.concurrent('the dashboard limits its lists, and keeps what needs attention', async (t) => {
  const { port, watch, plant } = await startNode(t);
  for (const name of 'abcde') await plant(`${name}:nuthatch`, 1);
  const problems = Array.from({ length: 9 }, (_, at) => `${at}${ESCAPE}`);
  const statements = Array.from({ length: 20 }, (_, at) => ({
    id: `${at}`,
    query: 'x'.repeat(4000),
    passed: at,
  }));
  await plant('z:nuthatch', 60, { problems, statements });
  const viewer = await watch('queries');
  const { queries } = await viewer.until(({ health }) => /have 9 problems/.test(health.findings[0]?.what));
  assert.match(queries.gap, /^Only 5 of 6 /);
  const [first] = queries.followers;
  assert.deepEqual(
    [first.name, first.counts.served, first.counts.statements, first.processCount, first.processes[0].role],
    ['z:nuthatch', 60, 600, 60, 'reader'],
  );
  assert.deepEqual(
    [first.processes.length, first.statements.length, first.statements[0].passed],
    [50, 10, 19 * 60],
  );
  assert.match(first.problems[5], /lists 4 more/);
  assert.ok(first.statements[0].query.length <= 1000 && !first.problems[0].includes(ESCAPE));
  assert.match(String(await ask(port, 'INFO', 'stats')), /keyspace_hits:0\s+keyspace_misses:0/);
});

test.concurrent('a user that may not read the summaries is told so, and causes no denial', async (t) => {
  const { port, doctor, watch, plant } = await startNode(t);
  await plant('shop:nuthatch', 20);
  const { queries } = await (await watch('monitor')).until((state) => state.queries.gap !== '');
  assert.match(queries.gap, /\+scan \+lease\.get/);
  assert.match((await doctor('--user', 'monitor', '--password', 'pw')).stdout, /may not read the summaries/);
  assert.deepEqual(await ask(port, 'ACL', 'LOG'), []);
});

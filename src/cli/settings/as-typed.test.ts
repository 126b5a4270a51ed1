/** Tests settings in the forms in which people really type and save them, including habits from Redis. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, relative, sep } from 'node:path';
import { afterAll, test } from 'vitest';
import { FlagReader, type TextFlags } from './flag-reader.js';
import { type Flags, loadSettings, SettingsError } from './settings.js';
import type { Variables } from './variables.js';

const directory = mkdtempSync(join(tmpdir(), 'nuthatch-'));
afterAll(() => rmSync(directory, { recursive: true }));

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

async function problemsOf(flags: Flags, others: readonly string[] = []): Promise<readonly string[]> {
  const error = await loadSettings(flags, {}, others).catch((thrown: unknown) => thrown);
  assert.ok(error instanceof SettingsError);
  return error.problems.map((problem) => problem.replace(directory + sep, ''));
}

test('sizes, durations and addresses may be written as in Kubernetes, Go and URLs', async () => {
  const variables = { NUTHATCH_MAX_MEMORY: '"512Mi"\r', NUTHATCH_HOST: '[::1]' };
  const { settings } = await loadSettings({ 'idle-timeout': '1m30s' }, variables);
  assert.deepEqual(
    [settings['max-memory'], settings.host, settings['idle-timeout']],
    [{ bytes: 2 ** 29 }, '::1', 90_000],
  );
});

test('~ is the home directory in every path', async () => {
  const fromHome = (path: string): string => `~/${relative(homedir(), path)}`;
  const password = fromHome(fileWith('password', 'horse\n'));
  const config = fromHome(fileWith('a.toml', `password-file = '${password}'\ndata = "~/cache"\n`));
  const { settings } = await loadSettings({ config }, {});
  assert.deepEqual([settings.password, settings.data], ['horse', join(homedir(), 'cache')]);
  assert.equal((await loadSettings({ data: '~other' }, {})).settings.data, '~other');
});

test('a data directory that is literally named ~ is still found', async () => {
  mkdirSync(join(directory, '~', 'cache'), { recursive: true });
  const before = process.cwd();
  process.chdir(directory);
  const loading = loadSettings({ data: '~/cache' }, {});
  process.chdir(before);
  assert.equal((await loading).settings.data, '~/cache');
});

test('whitespace at the end of the cluster secret is kept, with a warning', async () => {
  const secret = 'a-secret-of-a-cluster';
  const fromVariable = await loadSettings({ cluster: true }, { NUTHATCH_CLUSTER_SECRET: `${secret}\n` });
  const fromFile = await loadSettings(
    { cluster: true, 'cluster-secret-file': fileWith('secret', `${secret} \n`) },
    {},
  );
  assert.equal(fromVariable.settings['cluster-secret'], `${secret}\n`);
  assert.equal(fromFile.settings['cluster-secret'], `${secret} `);
  for (const { warnings } of [fromVariable, fromFile])
    assert.match(warnings.join(), /^The cluster secret ends in whitespace/);
  const clean = await loadSettings(
    { cluster: true, 'cluster-secret-file': fileWith('secret', `${secret}\r\n`) },
    {},
  );
  assert.deepEqual(clean.warnings, []);
});

test('invisible characters in a password cause a warning, except for whitespace at its end', async () => {
  const warningsOf = async (password: string): Promise<string> =>
    (await loadSettings({ password }, {})).warnings.join();
  assert.match(await warningsOf(' horse'), /^The password begins with whitespace/);
  assert.match(await warningsOf('# the password\nhorse'), /^The password contains a line break/);
  assert.match(await warningsOf('horse\u200b'), /^The password contains an invisible character/);
  assert.equal(await warningsOf('correct horse \n'), '');
  assert.doesNotMatch(await warningsOf('\ufffd\x01'), /invisible/);
});

test('a Redis option in a flag, a variable or the file gets a message that names its equivalent', async () => {
  assert.deepEqual(await problemsOf({}, ['--requirepass', 'hunter2', '--bind=::', '--save', '']), [
    '--requirepass is a Redis option. Use --password or --password-file instead.',
    '--bind is a Redis option. Use --host instead.',
    '--save is a Redis option that Nuthatch does not have, because keys are kept only in memory. Remove it.',
  ]);
  assert.match(
    (await problemsOf({}, ['/etc/redis.conf'])).join(),
    /configuration file, pass it with --config/,
  );
  assert.deepEqual((await loadSettings({}, { NUTHATCH_BIND: '::' })).warnings, [
    'NUTHATCH_BIND is a Redis option. Use NUTHATCH_HOST instead.',
  ]);
  for (const text of ['port = 1\nbind = "::"\n', 'port = 1\nbind 127.0.0.1 ::1\n'])
    assert.deepEqual(await problemsOf({ config: fileWith('b.toml', text) }), [
      'b.toml:2: bind is a Redis option. Use host instead.',
    ]);
});

test('a redis.conf is recognized, and its values are not shown', async () => {
  const text =
    '# Redis\nbind 127.0.0.1 -::1\nport 6379\nrequirepass hunter2=\nsave 900 1\nsave 300 10\nhz 10\n';
  const [first, ...lines] = await problemsOf({ config: fileWith('redis.conf', text) });
  assert.match(first, /^redis\.conf looks like a redis\.conf, but Nuthatch reads TOML/);
  assert.deepEqual(lines, [
    'redis.conf:2: bind is a Redis option. Use host instead.',
    'redis.conf:3: port has the same name in Nuthatch. Write it as port = VALUE.',
    'redis.conf:4: requirepass is a Redis option. Use password or password-file instead.',
    'redis.conf:5: save is a Redis option that Nuthatch does not have, because keys are kept only in memory. Remove it.',
  ]);
});

test('a flag overrides the password in the URL, which overrides the environment variables', () => {
  const passwordFile = fileWith('password', 'file\n');
  const passwordOf = (flags: TextFlags, variables: Variables): string =>
    new FlagReader(flags, variables).password();
  const [url, variables] = [
    'redis://:url@h',
    { NUTHATCH_PASSWORD: 'variable', NUTHATCH_PASSWORD_FILE: passwordFile },
  ];
  assert.equal(passwordOf({ password: 'flag', passwordFile, url }, variables), 'flag');
  assert.equal(passwordOf({ passwordFile, url }, variables), 'file');
  assert.equal(passwordOf({ url }, variables), 'url');
  assert.equal(passwordOf({ url: 'redis://h' }, variables), 'variable');
  assert.equal(passwordOf({}, { NUTHATCH_PASSWORD_FILE: passwordFile }), 'file');
});

test('a URL overrides the variables, and flags override its parts', () => {
  const nodeOf = (flags: TextFlags): unknown[] => {
    const { host, port, tls } = new FlagReader(flags, { NUTHATCH_HOST: 'v', NUTHATCH_PORT: '1' }).askedNode();
    return [host, port, tls?.isChecked];
  };
  assert.deepEqual(nodeOf({ url: 'rediss://[::1]' }), ['::1', 6379, true]);
  assert.deepEqual(nodeOf({ url: 'rediss://u:2', port: '3', tls: false }), ['u', 3, undefined]);
});

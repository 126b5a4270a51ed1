import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { type Flags, loadSettings, SettingsError } from './settings.js';
import type { Variables } from './variables.js';

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-'));
afterAll(() => rmSync(folder, { recursive: true }));

let files = 0;

function fileWith(text: string | Buffer): string {
  const path = join(folder, `file-${files++}`);
  writeFileSync(path, text);
  return path;
}

async function problemsOf(flags: Flags, variables: Variables = {}): Promise<readonly string[]> {
  try {
    await loadSettings(flags, variables);
  } catch (error) {
    assert.ok(error instanceof SettingsError);
    return error.problems;
  }
  assert.fail('there is no problem');
}

describe('settings', () => {
  it('include the keyspace notifications, whose letters are checked', async () => {
    const name = 'notify-keyspace-events';
    const config = fileWith(`${name} = "Exe"\n`);
    const read = async (flags: Flags, variables = {}) =>
      (await loadSettings(flags, variables)).settings[name];
    assert.equal(await read({ config }), 'Exe');
    assert.equal(await read({ config }, { NUTHATCH_NOTIFY_KEYSPACE_EVENTS: 'K$' }), 'K$');
    assert.equal(await read({ config, [name]: '' }), '');
    assert.match(
      (await problemsOf({ [name]: 'EX' })).join(),
      /EX.* is not a valid list of event classes\. Use /,
    );
  });

  it('default to the options table', async () => {
    const { settings, warnings } = await loadSettings({}, { PATH: '/bin' });
    assert.equal(settings.port, 6379);
    assert.equal(settings.host, '127.0.0.1');
    assert.deepEqual(settings['max-memory'], { percent: 50 });
    assert.equal(settings['log-format'], 'auto');
    assert.equal(settings.status, false);
    assert.deepEqual(warnings, []);
  });

  it('come from a flag, an environment variable, the file or the default, in that order', async () => {
    const config = fileWith('port = 3\nmax-clients = 3\nbacklog = 3\nstatus = true\n');
    const flags = { config, port: '1' };
    const variables = { NUTHATCH_PORT: '2', NUTHATCH_MAX_CLIENTS: '2', NUTHATCH_STATUS: 'no' };
    const { settings } = await loadSettings(flags, variables);
    assert.deepEqual(
      [
        settings.port,
        settings['max-clients'],
        settings.backlog,
        settings['slowlog-max-entries'],
        settings.status,
      ],
      [1, 2, 3, 128, false],
    );
    assert.equal((await loadSettings({}, { NUTHATCH_CONFIG: config })).settings.port, 3);
    assert.equal((await loadSettings({ 'free-port': true, status: false }, {})).settings['free-port'], true);
  });

  it('remove the quotes around the value of a variable, but keep them around a secret and warn', async () => {
    const variables = { NUTHATCH_MAX_MEMORY: '"512MB"', NUTHATCH_PASSWORD: "'x y'" };
    const { settings, warnings } = await loadSettings({}, variables);
    assert.deepEqual([settings['max-memory'], settings.password], [{ bytes: 512 * 2 ** 20 }, "'x y'"]);
    assert.deepEqual(warnings, [
      'The value of NUTHATCH_PASSWORD is in quotes, which count as part of the password. Remove them if that is not intended.',
    ]);
  });

  it('reject a password that TOML would change by reading it as a number, and ignore a byte-order mark', async () => {
    const problem =
      /TOML reads the value of password as a number, so its exact text would be lost\. Put the value in quotes/;
    for (const value of ['1_000', '1e3', '0x10'])
      assert.match((await problemsOf({ config: fileWith(`password = ${value}`) })).join(), problem);
    const read = async (text: string) => (await loadSettings({ config: fileWith(text) }, {})).settings;
    assert.equal((await read('password = 1000')).password, '1000');
    assert.deepEqual((await read('max-memory = 2_000_000_000'))['max-memory'], { bytes: 2e9 });
    const file = fileWith('\ufeffpässword\r\n');
    assert.equal((await loadSettings({ 'password-file': file }, {})).settings.password, 'pässword');
  });

  it('report all problems together, each with its source, its value and a remedy', async () => {
    const config = fileWith('max-clients = 0\nmax-memry = "1gb"\n\ntcp-keepalive = "soon"\n[more]\n');
    const flags = { port: '70000', host: '0.0.0.0', config, 'log-level': 'very loud' };
    assert.deepEqual(await problemsOf(flags, { NUTHATCH_IDLE_TIMEOUT: '300', NUTHATCH_STATUS: 'perhaps' }), [
      `${config}:5: more is a table, which is not supported. Write one option per line, as key = "value", without sections.`,
      `${config}:2: max-memry is not a known option. Did you mean max-memory?`,
      '--port 70000 is too large. Use a port from 1 to 65535, or 0 for any free port.',
      '--log-level "very loud" is not a valid choice. Use debug, info, warn or error.',
      'NUTHATCH_IDLE_TIMEOUT=300 is not a duration with a unit. Use a duration such as 250ms, 10s or 5m, up to 24d, or off.',
      'NUTHATCH_STATUS=perhaps is not a boolean. Use true or false.',
      `${config}:1: max-clients = 0 is too small. Use a whole number from 1 to 1000000.`,
      `${config}:4: tcp-keepalive = "soon" is not a duration with a unit. Use a duration such as 250ms, 10s or 5m, up to 24d, or off.`,
      '--host 0.0.0.0 can be reached from other machines, so a password is required. ' +
        'Set one with NUTHATCH_PASSWORD or --password-file, or listen on 127.0.0.1.',
    ]);
  });

  it('validate overridden values too, but do not read a configuration file whose path is overridden', async () => {
    assert.deepEqual((await problemsOf({ port: '1' }, { NUTHATCH_PORT: 'x' })).length, 1);
    const config = fileWith('port = 3\n');
    assert.equal((await loadSettings({ config }, { NUTHATCH_CONFIG: '/no/such' })).settings.port, 3);
  });

  it('report unknown arguments together with all other problems', async () => {
    const problems = async (...others: string[]) => {
      try {
        await loadSettings({ port: '99999' }, { NUTHATCH_STATUS: 'perhaps' }, others);
      } catch (error) {
        assert.ok(error instanceof SettingsError);
        return error.problems.map((line) => line.replace(/\. Use .*/, ''));
      }
      assert.fail('there is no problem');
    };
    const rest = ['--port 99999 is too large', 'NUTHATCH_STATUS=perhaps is not a boolean'];
    assert.deepEqual(await problems('--bogus', '--max-memry=1gb', '--pasword', 'hunter2', '-x'), [
      '--bogus is not a known option. Run `nuthatch start --help` to list the options.',
      '--max-memry is not a known option. Did you mean --max-memory?',
      '--pasword is not a known option. Did you mean --password?',
      '-x is not a known option. Run `nuthatch start --help` to list the options.',
      ...rest,
    ]);
    assert.deepEqual(await problems('a'), [
      'The command line contains an unexpected argument. If a value contains spaces, put it in quotes.',
      ...rest,
    ]);
    assert.deepEqual(await problems('7000'), [
      'The command line contains a number without a flag. To set the port, use --port.',
      ...rest,
    ]);
    assert.deepEqual(await problems('a', 'b'), [
      'The command line contains 2 unexpected arguments. If a value contains spaces, put it in quotes.',
      ...rest,
    ]);
  });

  it('mention a misspelled variable as a possible cause of a problem', async () => {
    await assert.rejects(loadSettings({ host: '0.0.0.0' }, { NUTHATCH_PASWORD: 'hunter2' }), {
      message:
        'The node cannot start, because its configuration has a problem:\n' +
        '  --host 0.0.0.0 can be reached from other machines, so a password is required. ' +
        'Set one with NUTHATCH_PASSWORD or --password-file, or listen on 127.0.0.1.\n' +
        'These warnings may be related:\n' +
        '  NUTHATCH_PASWORD is set, but Nuthatch does not use that variable. Did you mean NUTHATCH_PASSWORD?',
    });
  });

  it('report an empty file name once', async () => {
    assert.deepEqual(await problemsOf({ config: ' ', 'password-file': '' }), [
      '--password-file "" is not a valid path. Use the path of a file.',
      '--config " " is not a valid path. Use the path of a file.',
    ]);
  });

  it('require a password if other machines can connect', async () => {
    for (const host of ['0.0.0.0', '::', '10.0.0.1', 'cache.example.com']) {
      assert.match((await problemsOf({ host }))[0], /can be reached from other machines/);
      assert.match((await problemsOf({}, { NUTHATCH_HOST: host }))[0], new RegExp(`^NUTHATCH_HOST=${host}`));
      assert.equal((await loadSettings({ host, password: 'x' }, {})).settings.host, host);
    }
    for (const host of ['127.0.0.1', '127.1.2.3', '::1', 'localhost']) await loadSettings({ host }, {});
  });

  it('read a secret of random bytes in the same way as earlier versions', async () => {
    const bytes = Buffer.from('fffe80c3a1b2c3d4e5f60718293a4b5c6d7e8f90a1b2c3d4e5f60112', 'hex');
    const text = bytes.toString('utf8');
    const flags = { cluster: true, 'cluster-secret-file': fileWith(bytes) };
    assert.equal((await loadSettings(flags, {})).settings['cluster-secret'], text);
    const marked = { cluster: true, 'cluster-secret-file': fileWith('\ufeffa-secret-of-a-cluster') };
    assert.equal((await loadSettings(marked, {})).settings['cluster-secret'], '\ufeffa-secret-of-a-cluster');
    const password = bytes.subarray(2);
    const { settings, warnings } = await loadSettings({ 'password-file': fileWith(password) }, {});
    assert.equal(settings.password, password.toString('utf8'));
    assert.match(warnings.join(), /password is not valid UTF-8/);
  });

  it('read the password from a file', async () => {
    const path = fileWith(' pass word\n');
    assert.equal((await loadSettings({ 'password-file': path }, {})).settings.password, ' pass word');
    assert.equal((await loadSettings({}, { NUTHATCH_PASSWORD_FILE: path })).settings.password, ' pass word');
    assert.equal((await loadSettings({ 'password-file': fileWith('a\r\n') }, {})).settings.password, 'a');
    // Flags override variables.
    assert.equal(
      (await loadSettings({ password: 'x' }, { NUTHATCH_PASSWORD_FILE: path })).settings.password,
      'x',
    );
    assert.equal(
      (await loadSettings({ 'password-file': path }, { NUTHATCH_PASSWORD: 'x' })).settings.password,
      ' pass word',
    );
    assert.deepEqual(await problemsOf({ 'password-file': path, password: 'x' }), [
      '--password and --password-file are both set. Use only one of them.',
    ]);
    assert.match(
      (await problemsOf({ 'password-file': fileWith('\n') }))[0],
      /is an empty file\. Write the password into it/,
    );
    assert.match(
      (await problemsOf({ 'password-file': '/no/such' }))[0],
      /cannot be read \(no such file or directory\)/,
    );
  });

  it('never show a secret', async () => {
    const both = await problemsOf(
      { password: 'hunter2', 'password-file': fileWith('hunter3') },
      { NUTHATCH_PORT: 'x' },
    );
    assert.ok(!both.join().includes('hunter'));
    assert.deepEqual(await problemsOf({ password: '' }), [
      '--password is empty. Use any non-empty string, or omit the option.',
    ]);
  });

  it('ignore empty variables', async () => {
    assert.equal((await loadSettings({}, { NUTHATCH_PORT: '', NUTHATCH_PASSWORD: '' })).settings.port, 6379);
  });

  it('warn about unknown variables, except those of Kubernetes and nuthatch/register', async () => {
    const variables = {
      NUTHATCH_MAX_MEMROY: '1gb',
      NUTHATCH_PORT: 'tcp://10.0.0.1:6379',
      NUTHATCH_PORT_6379_TCP_ADDR: '10.0.0.1',
      NUTHATCH_SERVICE_HOST: '10.0.0.1',
      NUTHATCH_URL: 'redis://127.0.0.1:7000',
      NUTHATCH_POSTGRES_URL: 'postgres://127.0.0.1/shop',
      NUTHATCH_OPTIONS: '{}',
    };
    const { settings, warnings } = await loadSettings({}, variables);
    assert.equal(settings.port, 6379);
    assert.deepEqual(warnings, [
      'NUTHATCH_MAX_MEMROY is set, but Nuthatch does not use that variable. Did you mean NUTHATCH_MAX_MEMORY?',
    ]);
  });

  it('do not accept the config option inside the configuration file', async () => {
    assert.match(
      (await problemsOf({ config: fileWith('config = "x"\n') }))[0],
      /config is not a known option/,
    );
  });
});

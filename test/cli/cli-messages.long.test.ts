/** Checks that no message of the command shows a password, or lets text from a user or a server control the terminal. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, test } from 'vitest';
import { freePort } from '../harness/ports.js';
import { nuthatch } from '../harness/run-nuthatch.js';

const directory = mkdtempSync(join(tmpdir(), 'nuthatch-messages-'));
afterAll(() => rmSync(directory, { recursive: true }));

function assertSafe(output: string, what: string): void {
  assert.doesNotMatch(output, /hun\b|ter2|^forged|[\x00-\x09\x0b-\x1f\x7f-\x9f]/m, what);
}

test('an argument, a variable or a config value is echoed without its password and its control characters', async () => {
  const url = 'redis://app:hun,ter2@127.0.0.1:1/\x1b[2J\nforged';
  const plain = 'redis://app:hun,ter2@127.0.0.1:1';
  const config = join(directory, 'a.toml');
  writeFileSync(
    config,
    `host = ${JSON.stringify(url)}\njoin = ["${plain}"]\nport = ${plain}\n${JSON.stringify(url)} = 1\n`,
  );
  const variables = { NUTHATCH_PORT: String(await freePort()), NUTHATCH_HOST: url };
  const files = ['--password-file', plain, '--tls-cert', plain, '--tls-key', `${config}/${plain}`];
  for (const args of [
    [url],
    ['cluster', url],
    ['--host', plain],
    ['-a', 'hunter2', 'PING'],
    ['start', '--join', url, '--config', config, ...files],
    ['start', '--config', plain, `--status=${url}`],
    ['start', '--config', plain],
    ['call', '--pasword=hunter2'],
    ['call', '-u', `http${url}`, ...files, 'PING'],
    ['call', plain, 'PING'],
    ['cluster', 'init', url],
    ['cluster', 'failover', url],
    ['up', `--url=${url}`],
    ['up', '--shards', url, url],
  ]) {
    const { code, stdout, stderr } = await nuthatch(args, { variables });
    assert.equal(code, 64, stderr);
    assertSafe(stdout + stderr, args.join(' '));
  }
});

test('the text of a server is printed without its control characters', async () => {
  const text = 'a\x1b[2J\u009b\x07';
  const replies: Readonly<Record<string, string>> = {
    PING: `+${text}\r\n`,
    INFO: `$${Buffer.byteLength(text)}\r\n${text}\r\n`,
  };
  const server = createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', (request) =>
      socket.write(replies[String(request).split('\r\n')[2]] ?? `-ERR ${text}\r\n`),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const variables = { NUTHATCH_PORT: String((server.address() as AddressInfo).port) };
  try {
    for (const line of [
      'call GET k',
      'call --password x PING',
      'call --no-raw PING',
      'call --no-raw INFO',
      'call --json --resp 2 INFO',
      'hotkeys',
    ]) {
      const { stdout, stderr } = await nuthatch(line.split(' '), { variables });
      assert.ok(`${stdout}${stderr}`.includes('a\\u001b[2J\\u009b'), line);
      assertSafe(stdout + stderr, line);
    }
    assert.equal((await nuthatch(['call', '--raw', 'INFO'], { variables })).stdout, `${text}\n`);
  } finally {
    server.close();
  }
});

import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import { describe, it } from 'vitest';
import { type Flags, loadSettings } from '../settings/settings.js';
import { withOwnAddress } from './own-address.js';

const names: Readonly<Record<string, readonly string[]>> = {
  here: ['10.0.0.2'],
  // Debian maps the name of a machine to this address in /etc/hosts.
  debian: ['127.0.1.1'],
  there: ['10.0.0.3'],
  all: ['10.0.0.2', '10.0.0.3'],
  localhost: ['127.0.0.1'],
};

async function announced(join: string, flags: Flags = {}): Promise<string> {
  const secrets = { password: 'p', 'cluster-secret': '0123456789abcdef' };
  const { settings } = await loadSettings({ host: '0.0.0.0', join, ...secrets, ...flags }, {});
  const completed = await withOwnAddress(settings, {
    localAddresses: () => ['127.0.0.1', '10.0.0.2', 'fd00::2'],
    addressesOf: async (host) => (isIP(host) === 0 ? (names[host] ?? []) : [host]),
  });
  return completed['announce-host'];
}

describe('the address of a node that listens on all addresses', () => {
  it('is the one in --join that belongs to this machine', async () => {
    assert.equal(await announced('10.0.0.1,10.0.0.2,10.0.0.2:6380,10.0.0.3'), '10.0.0.2');
    assert.equal(await announced('unknown,there,here'), 'here');
    assert.equal(await announced('there,debian'), 'debian');
    assert.equal(await announced('[fd00::1],[FD00:0::2]', { host: '::' }), 'FD00:0::2');
  });

  it('is a loopback address only if --join lists no others', async () => {
    assert.equal(await announced('localhost,10.0.0.2'), '10.0.0.2');
    assert.equal(await announced('localhost:7000'), 'localhost');
    await assert.rejects(announced('localhost,10.0.0.3'), { code: 69 });
  });

  it('is not guessed', async () => {
    const message = /none of those addresses belongs to this machine \(unknown could not be resolved\)/;
    await assert.rejects(announced('10.0.0.1,all,unknown'), { code: 69, message });
    await assert.rejects(announced('here,10.0.0.2'), {
      code: 64,
      message: /here and 10\.0\.0\.2 .*--announce-host/,
    });
  });

  it('is not looked for if it is configured', async () => {
    assert.equal(await announced('here', { 'announce-host': 'public' }), 'public');
    assert.equal(await announced('here', { host: '10.0.0.9' }), '');
  });
});

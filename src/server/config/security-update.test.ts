import assert from 'node:assert/strict';
import { test } from 'vitest';
import { busTlsModes } from '../bus/bus-security.js';
import { authority, clientTls, nodeTls, selfSigned } from '../connection/certificates.testkit.js';
import { withNode } from '../test-client.testkit.js';
import { type NodeOptions, type OptionsError, resolve } from './options.js';
import { type SecurityUpdate, withSecurityUpdate } from './security-update.js';

const [A, B, C] = ['a', 'b', 'c'].map((letter) => letter.repeat(16));
const tls = { ...nodeTls, ca: authority };

function problemsOf(options: NodeOptions, update: SecurityUpdate): string {
  const current = resolve(options);
  try {
    withSecurityUpdate(current, update);
    return '';
  } catch (error) {
    return (error as OptionsError).problems.join('\n');
  }
}

test('a change of the secret or of TLS may go one pass forwards or backwards, but no further', () => {
  const secrets = [
    [A, ''],
    [A, B],
    [B, A],
    [B, ''],
  ].map(([secret, secondarySecret]) => ({ secret, secondarySecret }));
  const modes = busTlsModes.map((busTls) => ({ busTls }));
  for (const passes of [secrets, modes])
    for (const [i, from] of passes.entries())
      for (const [k, to] of passes.entries())
        assert.match(
          problemsOf({ tls, cluster: from }, { cluster: to }),
          Math.abs(i - k) > 1 ? /would cut this node off/ : /^$/,
          `${i} to ${k}`,
        );
  assert.equal(problemsOf({ cluster: secrets[1] }, { cluster: { secondarySecret: C } }), '');
  assert.match(problemsOf({ cluster: {} }, { cluster: { secret: A } }), /stop all nodes/);
  assert.match(
    problemsOf({ tls, cluster: {} }, { cluster: modes[3] }),
    /Set it to accept on all nodes first/,
  );
});

test('an update is checked together with the options that it leaves alone', () => {
  const secured = { tls, cluster: { busTls: 'require' } } as const;
  for (const [options, update, problem] of [
    [{ host: '10.0.0.1', password: 'p' }, { password: '' }, /a password is required/],
    [{ password: 'p', secondaryPassword: 's' }, { password: '' }, /secondaryPassword requires password/],
    [{ cluster: {} }, { cluster: { secondarySecret: A } }, /secondarySecret requires cluster\.secret/],
    [
      { cluster: { secret: A } },
      { cluster: { secondarySecret: 'short' } },
      /secondarySecret must have at least 16/,
    ],
    [{ cluster: {} }, { cluster: { busTls: 'accept' } }, /busTls requires a certificate/],
    [secured, { tls: nodeTls }, /busTls requires the root certificate/],
    [secured, { tls: { ...selfSigned, ca: authority } }, /busTls requires the root certificate/],
    [secured, { tls: { ...selfSigned, ca: authority } }, /append the intermediate certificates/],
    [secured, { tls: { ...nodeTls, ca: nodeTls.cert } }, /busTls requires the root certificate/],
    [secured, { tls: { ...nodeTls, ca: authority + selfSigned.cert } }, /^$/],
    [
      secured,
      { cluster: { busTls: 'on' as never } },
      /must be one of off, accept, dial, require, but is "on"/,
    ],
    [{}, { tls }, /started without TLS/],
    [{}, { cluster: {} }, /standalone node/],
    [{}, { port: 1 } as SecurityUpdate, /^port cannot be changed while the node runs/],
    [secured, { cluster: { zone: 'a' } } as SecurityUpdate, /^cluster\.zone cannot be changed/],
  ] as const)
    assert.match(problemsOf(options, update), problem);
});

test('a running node changes its passwords, keeps its clients, and changes nothing if the ACL file is unusable', () =>
  withNode({ password: 'old' }, async ({ running, connect }) => {
    const accepted = async (): Promise<string[]> => {
      const client = await connect();
      const passwords: string[] = [];
      for (const one of ['old', 'new']) if ((await client.ask('AUTH', one)) === 'OK') passwords.push(one);
      return passwords;
    };
    const early = await connect();
    await early.ask('AUTH', 'old');
    assert.throws(() => running.updateSecurity({ password: 'new', aclFile: 'no such file' }), /no such file/);
    running.updateSecurity();
    assert.deepEqual(await accepted(), ['old']);
    running.updateSecurity({ password: 'new', secondaryPassword: 'old' });
    assert.deepEqual(await accepted(), ['old', 'new']);
    running.updateSecurity({ secondaryPassword: '' });
    assert.deepEqual(await accepted(), ['new']);
    assert.equal(await early.ask('PING'), 'PONG');
  }));

test('a node that dials with TLS refuses an expired certificate, and a change of the authority that skips a pass', () => {
  const cluster = { busTls: 'require' } as const;
  const both = authority + selfSigned.cert;
  const passes = [
    tls,
    { ...nodeTls, ca: both },
    { ...selfSigned, ca: both },
    { ...selfSigned, ca: selfSigned.cert },
  ];
  for (const [from, before] of passes.entries())
    for (const [to, after] of passes.entries())
      assert.match(
        problemsOf({ tls: before, cluster }, { tls: after }),
        Math.abs(from - to) > 1 ? /Use three passes/ : /^$/,
      );
  const clock = { wallMs: () => Date.UTC(2200, 0), monotonicMs: () => 0 };
  assert.match(
    problemsOf({ tls, cluster, clock }, { tls: { ...clientTls, ca: authority } }),
    /expired on 2126/,
  );
});

test('the secondary password must differ from the password', () => {
  assert.match(
    problemsOf({ password: 'old' }, { password: 'new', secondaryPassword: 'new' }),
    /is the same as the password/,
  );
});

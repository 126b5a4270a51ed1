import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SECRET, type TestBus, TestNet } from '../bus/buses.testkit.js';
import { authority, nodeTls } from '../connection/certificates.testkit.js';
import { readEnvelope } from './agent/worker/agent-message.js';
import { type SendableExitNotice, sendExitNotice } from './send-exit-notice.js';

const notice = {
  kind: 'lease/exit',
  node: 'n1',
  incarnation: '7-a',
  primaryOf: { shard: 2, epoch: 5 },
} as const;

function sendableTo(buses: Readonly<Record<string, TestBus>>): SendableExitNotice {
  const place = { incarnation: '1-a', host: '127.0.0.1', port: 1, zone: '', holdsData: true };
  const voters = Object.entries(buses).map(([node, { port }]) => ({ ...place, node, busPort: port }));
  return { clusterId: 'c1', notice, voters, secret: SECRET };
}

test('a notice reaches the voters that are up, as a valid message under a name that is not the node', async (t) => {
  const net = new TestNet(t);
  const [n2, n3] = [await net.start('n2', { cluster: 'c1' }), await net.start('n3', { cluster: 'c1' })];
  await n2.bus.close();
  await sendExitNotice(sendableTo({ n2, n3 }));
  assert.equal(n3.heard.length, 1);
  const [, json] = /^supervisor-\w+: (.*)$/.exec(n3.heard[0]) ?? assert.fail(n3.heard[0]);
  assert.deepEqual(
    { ...readEnvelope(JSON.parse(json)), life: '' },
    { life: '', cluster: 'c1', body: notice },
  );
  assert.deepEqual(n3.told(), []);
});

test('a notice reaches a voter that requires TLS only if it is sent with TLS', async (t) => {
  const n2 = await new TestNet(t).start('n2', { cluster: 'c1', busTls: 'require', tls: nodeTls });
  await sendExitNotice(sendableTo({ n2 }));
  assert.equal(n2.heard.length, 0);
  await sendExitNotice({ ...sendableTo({ n2 }), ca: authority });
  assert.equal(n2.heard.length, 1);
});

test('a notice does not reach a node with another secret, cluster or id', async (t) => {
  const net = new TestNet(t);
  const buses = {
    n2: await net.start('n2', { cluster: 'c1', secret: 'another secret of these tests' }),
    n3: await net.start('n3', { cluster: 'c2' }),
    n4: await net.start('n5', { cluster: 'c1' }),
  };
  await sendExitNotice(sendableTo(buses));
  assert.deepEqual(
    Object.values(buses).flatMap(({ heard }) => heard),
    [],
  );
});

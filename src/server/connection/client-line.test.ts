import assert from 'node:assert/strict';
import { test } from 'vitest';
import { encode, eventually, type TestClient, withNode } from '../test-client.testkit.js';

/** The fields of one client in CLIENT LIST, by its name. */
async function fieldsOf(client: TestClient, name: string): Promise<Map<string, string>> {
  const lines = String(await client.ask('CLIENT', 'LIST')).split('\n');
  const line = lines.find((one) => one.includes(` name=${name} `)) ?? '';
  return new Map(line.split(' ').map((field) => field.split(/=(.*)/, 2) as [string, string]));
}

test('CLIENT INFO includes its own request, as in Redis', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    // The reply of redis-server 7.0 to a client that sends only this command.
    assert.match(
      String(await client.ask('CLIENT', 'INFO')),
      / qbuf=26 qbuf-free=0 argv-mem=10 multi-mem=0 .* obl=0 oll=0 omem=0 tot-mem=\d+ events=r cmd=client\|info /,
    );
  });
});

test('CLIENT LIST shows unread replies and incomplete requests', async () => {
  await withNode({}, async (node) => {
    const deaf = await node.connect();
    const client = await node.connect();
    await deaf.exchange('CLIENT SETNAME deaf', '+OK\r\n');
    await client.ask('SET', 'large', 'x'.repeat(4 * 2 ** 20));
    deaf.stopReading();
    for (let i = 0; i < 6; i++) deaf.send('GET', 'large');
    const [session] = node.inside.sessions.all();
    await eventually(
      () => session.inFlightBytes > 0 && session.holds !== 0,
      'replies wait for the client to read',
    );
    const fields = await fieldsOf(client, 'deaf');
    const omem = Number(fields.get('omem'));
    assert.ok(omem > 8 * 2 ** 20 && omem < 25 * 2 ** 20, `omem=${omem}`);
    assert.ok(Number(fields.get('tot-mem')) >= omem);
    assert.equal(fields.get('obl'), '0');
    assert.ok(Number(fields.get('oll')) > 0);
    assert.match(fields.get('events') ?? '', /w$/);

    const slow = await node.connect();
    await slow.exchange('CLIENT SETNAME slow', '+OK\r\n');
    const begun = encode(['SET', 'k', 'x'.repeat(10_000)]).slice(0, -5000);
    slow.write(begun);
    await eventually(
      () => [...node.inside.sessions.all()][2].reader.pendingBytes === begun.length,
      'the incomplete request has arrived',
    );
    assert.equal((await fieldsOf(client, 'slow')).get('qbuf'), String(begun.length));
  });
});

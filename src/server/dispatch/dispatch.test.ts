import { test } from 'vitest';
import { withNode } from '../test-client.testkit.js';

const OK = '+OK\r\n';

test('the slow log includes a command with a large reply, although its calls are only sampled', async () => {
  let wallMs = 1_000_000;
  const clock = {
    // Each read is 20 ms later, as if everything between two reads took so long.
    wallMs: () => {
      wallMs += 20;
      return wallMs;
    },
    // Calls measured with this clock take no time, however busy the machine is.
    monotonicMs: () => 1_000,
  };
  await withNode({ clock }, async (node) => {
    const client = await node.connect();
    await client.ask('SET', 'large', 'x'.repeat(300_000));
    await client.ask('SET', 'small', 'x');
    await client.exchange('SLOWLOG RESET', OK);
    await client.ask('GET', 'small');
    await client.exchange('SLOWLOG LEN', ':0\r\n');
    client.send('GET', 'large');
    await client.drop(300_000 + '$300000\r\n\r\n'.length);
    await client.exchange('SLOWLOG LEN', ':1\r\n');
  });
});

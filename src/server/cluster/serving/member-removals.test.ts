import { test } from 'vitest';
import { eventually } from '../../test-client.testkit.js';
import { withMember } from '../cluster-member.testkit.js';

const REMOVALS = [
  ...['HDEL bar f', 'SREM bar m', 'SMOVE bar {bar}2 m', 'ZREM bar m'].map((line) => [line, ':0']),
  ...['RANK', 'SCORE'].map((by) => [`ZREMRANGEBY${by} bar 0 1`, ':0']),
  ...['SUNION', 'SINTER', 'SDIFF'].map((name) => [`${name}STORE bar {bar}2`, ':0']),
  ...['SPOP', 'ZPOPMIN', 'ZPOPMAX'].map((name) => [`${name} bar 1`, '*0']),
];

// Another client may just have removed the member, and the replica may not have received that yet.
test('a command that removes members waits for the replicas, even if it finds none', async () => {
  await withMember({}, async (node) => {
    const client = await node.connect();
    node.member.confirm();
    for (const [line, reply] of REMOVALS) {
      client.send(...line.split(' '));
      await eventually(() => node.inside.gate?.held.isWaiting === true, `the reply to ${line} is held`);
      node.member.confirm();
      await client.expect(`${reply}\r\n`);
    }
  });
});

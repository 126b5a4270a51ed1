import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ReplyError } from '../../../resp/index.js';
import { withNode } from '../../test-client.testkit.js';

const MIB = 2 ** 20;

test('APPEND, SETRANGE, SETBIT and BITFIELD do not grow a value beyond max-value', async () => {
  await withNode({ maxBulkBytes: MIB }, async (node) => {
    const client = await node.connect();
    await client.exchange(`SETRANGE k ${MIB - 1} x`, `:${MIB}\r\n`);
    for (const [command, start] of [
      ['APPEND k x', 'string exceeds maximum allowed size'],
      [`SETRANGE k ${MIB} x`, 'string exceeds maximum allowed size'],
      [`SETRANGE new ${MIB} x`, 'string exceeds maximum allowed size'],
      [`SETBIT k ${8 * MIB} 1`, 'bit offset'],
      [`SETBIT new ${8 * MIB} 1`, 'bit offset'],
      [`BITFIELD k SET u8 0 1 SET u8 ${8 * MIB - 7} 1`, 'bit offset'],
    ]) {
      const reply = await client.ask(...command.split(' '));
      assert.ok(reply instanceof ReplyError, command);
      assert.match(
        reply.text,
        new RegExp(`^ERR ${start}.*${MIB + 1} bytes, but the limit is ${MIB}.*--max-value`),
      );
    }
    await client.exchange('STRLEN k', `:${MIB}\r\n`);
    await client.exchange('BITCOUNT k 0 0', ':0\r\n');
    await client.exchange('EXISTS new', ':0\r\n');
    await client.exchange(`SETBIT k ${8 * MIB - 1} 1`, ':0\r\n');
  });
});

test('proto-max-bulk-len is the effective max-value, and a value above it can still be changed in place', async () => {
  await withNode({ maxBulkBytes: 2 * MIB }, async (node) => {
    const client = await node.connect();
    const limit = () => client.ask('CONFIG', 'GET', 'proto-max-bulk-len');
    assert.deepEqual(await limit(), ['proto-max-bulk-len', String(2 * MIB)]);
    await client.exchange(`SETRANGE k ${2 * MIB - 1} x`, `:${2 * MIB}\r\n`);
    await client.exchange('CONFIG SET proto-max-bulk-len 1mb', '+OK\r\n');
    assert.deepEqual(await limit(), ['proto-max-bulk-len', String(MIB)]);
    await client.exchange(`SETRANGE k ${MIB + 5} x`, `:${2 * MIB}\r\n`);
    assert.ok((await client.ask('SETRANGE', 'other', String(MIB), 'x')) instanceof ReplyError);
  });
});

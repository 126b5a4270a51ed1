import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withNode } from '../test-client.testkit.js';
import { unsupportedNames } from './unsupported-commands.js';

test('an unknown command gets the error of Redis, which also names the missing feature', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.exchange(
      'LRANGE l 0 -1',
      "-ERR unknown command 'LRANGE', with args beginning with: 'l' '0' '-1' (Nuthatch has no lists)\r\n",
    );
    await client.exchange(
      'hexpire',
      "-ERR unknown command 'hexpire', with args beginning with: (Nuthatch can expire only whole keys)\r\n",
    );
    await client.exchange(
      'JSON.GET k',
      "-ERR unknown command 'JSON.GET', with args beginning with: 'k' (Nuthatch has no modules)\r\n",
    );
    await client.exchange(
      'FUNCTION load x',
      "-ERR unknown subcommand 'load'. Try FUNCTION HELP. (Nuthatch has no functions; use EVAL)\r\n",
    );
    // Redis has none of these either.
    await client.exchange('NOSUCH a', "-ERR unknown command 'NOSUCH', with args beginning with: 'a' \r\n");
    await client.exchange('CONFIG nosuch', "-ERR unknown subcommand 'nosuch'. Try CONFIG HELP.\r\n");
  });
});

test('no existing command is listed as absent', async () => {
  await withNode({}, async (node) => {
    const commands = node.inside.commands.list.flatMap((command) => [command, ...command.children]);
    for (const { name } of commands) assert.ok(!unsupportedNames.has(name), name);
  });
});

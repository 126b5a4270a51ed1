import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withNode } from '../../test-client.testkit.js';

/** A key with its flags, as COMMAND GETKEYSANDFLAGS returns them. */
function flagged(key: string, ...flags: readonly string[]): string {
  return `*2\r\n$${key.length}\r\n${key}\r\n*${flags.length}\r\n${flags.map((flag) => `+${flag}\r\n`).join('')}`;
}

test('COMMAND GETKEYSANDFLAGS finds the keys of subcommands', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.exchange('COMMAND GETKEYSANDFLAGS OBJECT FREQ k', '*1\r\n', flagged('k', 'RO'));
    await client.exchange('COMMAND GETKEYSANDFLAGS MEMORY USAGE k SAMPLES 5', '*1\r\n', flagged('k', 'RO'));
    await client.exchange(
      'COMMAND GETKEYSANDFLAGS GETDEL k',
      '*1\r\n',
      flagged('k', 'RW', 'access', 'delete'),
    );
    await client.exchange('COMMAND GETKEYS OBJECT FREQ k', '*1\r\n$1\r\nk\r\n');
    await client.exchange('COMMAND GETKEYS OBJECT|FREQ k l', '-ERR Invalid command specified\r\n');
  });
});

test('COMMAND INFO and DOCS describe commands and subcommands, but no deeper level', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    const odd = [
      'config|get|key',
      'config|get|',
      'config|',
      '|',
      '|get',
      'get|',
      'get|x',
      '',
      'get\0',
      'config get',
    ];
    assert.deepEqual(
      await client.ask('COMMAND', 'INFO', ...odd),
      odd.map(() => null),
    );
    assert.deepEqual(await client.ask('COMMAND', 'DOCS', ...odd), []);
    const [entry] = (await client.ask('COMMAND', 'INFO', 'CONFIG|Get')) as unknown[][];
    assert.deepEqual(entry.slice(0, 3), ['config|get', -3, ['admin', 'noscript', 'loading', 'stale']]);
  });
});

test('COMMAND LIST includes subcommands, with a filter or without', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    const names = (await client.ask('COMMAND', 'LIST')) as string[];
    for (const name of ['get', 'config', 'config|get', 'object|idletime'])
      assert.ok(names.includes(name), name);
    assert.equal(new Set(names).size, names.length);
    const commands = names.filter((name) => !name.includes('|'));
    assert.equal(await client.ask('COMMAND', 'COUNT'), commands.length);
    const matching = (await client.ask('COMMAND', 'LIST', 'FILTERBY', 'PATTERN', '*')) as string[];
    assert.deepEqual(matching, names);
  });
});

test('COMMAND DOCS uses the names of Redis for groups of arguments', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    const known = {
      expire: 'condition',
      getex: 'expiration',
      bitcount: 'index',
      bitfield: 'operation',
      'client|tracking': 'status',
      'client|no-evict': 'enabled',
    };
    for (const [command, group] of Object.entries(known)) {
      const [, docs] = (await client.ask('COMMAND', 'DOCS', command)) as [string, unknown[]];
      const groups = docs[docs.indexOf('arguments') + 1] as string[][];
      assert.ok(
        groups.some(([, name]) => name === group),
        `${command} has the groups ${groups.map(([, name]) => name)}`,
      );
    }
  });
});

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createProgram } from '../program.js';
import { readFlagSpellings } from './flag-spellings.js';

/** Returns the arguments that are left for Commander, and the boolean flags that were set. */
async function read(line: string): Promise<[string, object]> {
  const program = await createProgram();
  const words = readFlagSpellings(program, line.split(' '));
  const commands = program.commands.flatMap((command) => [command, ...command.commands]);
  const set = commands.flatMap((command) =>
    Object.entries(command.opts()).filter(([name]) => command.getOptionValueSource(name) !== 'default'),
  );
  return [words.join(' '), Object.fromEntries(set)];
}

test('boolean flags accept a value in every command, and the last value wins', async () => {
  assert.deepEqual(await read('start --status=true --cluster=No'), [
    'start',
    { status: true, cluster: false },
  ]);
  assert.deepEqual(await read('start --status --status=false --no-voter=0'), [
    'start',
    { status: false, voter: true },
  ]);
  assert.deepEqual(await read('start --cluster yes -p 1'), ['start -p 1', { cluster: true }]);
  assert.deepEqual(await read('up --free-ports=on'), ['up', { freePorts: true }]);
  assert.deepEqual(await read('cluster failover --json 1'), ['cluster failover 1', { json: true }]);
  assert.deepEqual(await read('cluster add-shard --no-copy=yes'), ['cluster add-shard', { copy: false }]);
  assert.deepEqual(await read('call --raw=false PING'), ['call PING', { raw: false }]);
});

test('-h sets the host, unless it is the last argument', async () => {
  for (const command of ['call', 'hotkeys', 'cluster doctor', 'start']) {
    assert.deepEqual(await read(`${command} -h cache -p 1`), [`${command} --host cache -p 1`, {}]);
    assert.deepEqual(await read(`${command} -p 1 -h`), [`${command} -p 1 -h`, {}]);
  }
});

test('flag values, Redis commands and the arguments after -- are left unchanged', async () => {
  for (const line of [
    'call -a -h PING',
    'call --password --json=no PING',
    'call SET -h --json=no',
    'up -- --status=true',
    '-h start',
  ])
    assert.deepEqual(await read(line), [line, {}]);
});

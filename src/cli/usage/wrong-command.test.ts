import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createProgram } from '../program.js';
import { wrongCommand } from './wrong-command.js';

test('an unknown or missing command gets a suggestion that fits into 80 columns', async () => {
  const program = await createProgram();
  for (const [line, expected] of [
    ['strat', /^error: unknown command 'strat'\nDid you mean `nuthatch start`\?$/],
    ['status', /`nuthatch cluster status`.*`nuthatch call INFO`.*`nuthatch start --status`/s],
    ['cluster stat', /unknown command 'cluster stat'\nDid you mean `nuthatch cluster status`\?$/],
    ['cluster doctr', /Did you mean `nuthatch cluster doctor`\?$/],
    ['cluster start', /`nuthatch up`.*`nuthatch cluster init`/s],
    ['cluster xyz', /`nuthatch help cluster` to list/],
    ['failover 1', /Did you mean `nuthatch cluster failover`\?$/],
    ['rign', /Did you mean `nuthatch cluster ring`\?$/],
    ['AUTH hunter2', /nuthatch call AUTH \.\.\.$/],
    ['ping', /nuthatch call ping$/],
    ['postgres postgres://app:hunter2@db/shop', /'postgres postgres:\/\/\*+@db\/shop'\n.*postgres setup URL/],
    ['setup', /`nuthatch postgres setup URL`/],
    ['stop', /SHUTDOWN/],
    ['restart', /SHUTDOWN/],
    ['constructor', /`nuthatch help` to list/],
    ['--port 7000', /^error: a command is missing\nDid you mean `nuthatch start --port 7000`\?$/],
    ['-p 7000', /Did you mean `nuthatch start -p 7000`\?$/],
    ['--shards=3', /Did you mean `nuthatch up --shards=3`\?$/],
    ['--password=hunter2', /Did you mean `nuthatch start --password \.\.\.`\?$/],
    [`--config ${'x'.repeat(80)}`, /Did you mean `nuthatch start --config \.\.\.`\?$/],
  ] as const) {
    const message = wrongCommand(line.split(' '), program) ?? '';
    assert.match(message, expected);
    for (const hint of message.split('\n').slice(1)) assert.ok(hint.length <= 80, hint);
  }
  for (const flag of ['--version', '--help', '--bogus'])
    assert.equal(wrongCommand([flag], program), undefined);
});

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'vitest';
import { nuthatch, withNode } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';

const skip = !existsSync('/dev/full') && 'this system has no /dev/full';
const prefix = ['sh', '-c', 'exec "$@" > /dev/full', 'sh'];

test('a command fails if its result cannot be written', skipFor(skip), () =>
  withNode([], async (_, port) => {
    for (const command of ['call PING', 'cluster doctor', 'hotkeys', 'start --check']) {
      const [name, ...rest] = command.split(' ');
      const args = name === 'call' ? [name, '-p', `${port}`, ...rest] : [name, ...rest, '-p', `${port}`];
      const { code, stderr } = await nuthatch(args, { prefix });
      assert.equal(code, 74, command);
      assert.match(stderr, /^The output could not be written \(ENOSPC/);
    }
  }),
);

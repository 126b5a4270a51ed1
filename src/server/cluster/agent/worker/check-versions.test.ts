import assert from 'node:assert/strict';
import { test } from 'vitest';
import { BusError, type BusErrorCode } from '../../../bus/bus-error.js';
import { checkVersions } from './check-versions.js';

/** Each address is the answer of its node. */
function check(...answers: (BusErrorCode | 'same' | 'never')[]): Promise<void> {
  const greet = async (answer: string) => {
    if (answer === 'never') await new Promise(() => {});
    return answer === 'same' ? undefined : new BusError(answer as BusErrorCode);
  };
  return checkVersions({ greet }, answers);
}

test('a node does not start if at least half of the nodes that answer use another protocol', async () => {
  await assert.rejects(
    check('version', 'lost'),
    /cannot join the nodes at version, .* restart no other node/,
  );
  await assert.rejects(check('same', 'version'), { name: 'JoinError' });
});

test('a node starts alone, among stopped nodes, and beside a stray node of another version', async () => {
  await check();
  await check('lost', 'silent', 'self', 'secret');
  await check('version', 'same', 'same', 'lost', 'lost');
});

test('a node does not wait for the others once a majority has answered', async () => {
  await check('never', 'same', 'same');
});

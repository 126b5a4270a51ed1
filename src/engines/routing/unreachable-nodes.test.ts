import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../errors/errors.js';
import { UnreachableNodes } from './unreachable-nodes.js';

test('an event is emitted when a node becomes unreachable, comes back, or starts to fail permanently', () => {
  const away = new UnreachableNodes();
  const lost = new ClientError('CONNECTION_LOST', 'it broke');
  const failed = new ClientError('CONNECT_FAILED', 'nobody listens');
  const unsupported = new ClientError('UNSUPPORTED_SERVER', 'it is too old');
  const told: string[] = [];
  const tell = (node: string | undefined, problem?: Error): void => {
    const emit = () => told.push(`${node}: ${problem?.message ?? 'back'}`) > 0;
    away.note(node, problem, emit, assert.fail);
  };
  for (const problem of [undefined, lost, failed, failed]) tell('a:1', problem);
  tell('b:1', failed);
  tell(undefined, failed);
  for (const problem of [unsupported, unsupported, failed, undefined, undefined]) tell('a:1', problem);
  assert.deepEqual(told, [
    ...['a:1: it broke', 'b:1: nobody listens', 'undefined: nobody listens'],
    ...['a:1: it is too old', 'a:1: nobody listens', 'a:1: back'],
  ]);
});

test('without a listener, a warning is emitted only if no node has ever been reached', () => {
  const away = new UnreachableNodes();
  const problem = new ClientError('CONNECT_FAILED', 'nobody listens');
  const warnings: Error[] = [];
  const note = (now?: Error) =>
    away.note(
      'a:1',
      now,
      () => false,
      (error) => warnings.push(error),
    );
  note(problem);
  note();
  note(problem);
  assert.deepEqual(warnings, [problem]);
});

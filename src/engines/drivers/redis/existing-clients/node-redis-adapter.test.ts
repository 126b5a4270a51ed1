import assert from 'node:assert/strict';
import { test } from 'vitest';
import { adapterOfClient, adapterOfCluster } from './node-redis-adapter.js';

const noEvents = { on: () => {}, off: () => {} };

interface CallOptions {
  readonly abortSignal: { addEventListener(event: string, listener: () => void): void };
}

/** Imitates the command queue of a client that is still connecting. */
class FakeQueue {
  readonly commands: unknown[][] = [];
  removed = 0;
  readonly #watches: boolean;

  /** If `watches` is true, the queue listens to abort signals, as version 5 and later do. */
  constructor(watches: boolean) {
    this.#watches = watches;
  }

  readonly add = (args: unknown[], options?: object): Promise<unknown> => {
    this.commands.push(args);
    if (this.#watches) (options as CallOptions).abortSignal.addEventListener('abort', () => this.removed++);
    return new Promise(() => {});
  };
}

for (const [version, watches, left] of [
  ['4', false, 'PING'],
  // This command cannot be encoded, so the queue skips it.
  ['5', true, undefined],
] as const) {
  test(`version ${version} keeps withdrawn commands in its queue, and does not send them`, () => {
    const queue = new FakeQueue(watches);
    const client = { ...noEvents, isReady: true, select: async () => {}, sendCommand: queue.add };
    const adapter = adapterOfClient(client);
    const [first, second] = ['a', 'b', 'c'].map((key) => adapter.send(['DEL', key], key));
    first.withdraw();
    second.withdraw();
    assert.deepEqual(queue.commands, [[left], [left], ['DEL', 'c']]);
    assert.equal(queue.removed, 0);
  });
}

test('a cluster client receives no commands for a server from which it is disconnected', () => {
  const sent: unknown[] = [];
  const node = {
    client: undefined as { isReady: boolean } | undefined,
    connectPromise: undefined as unknown,
  };
  const cluster = {
    ...noEvents,
    masters: [node],
    slots: Array.from({ length: 16_384 }, () => ({ master: node })),
    isOpen: true,
    sendCommand: async (key: unknown) => sent.push(key),
  };
  const adapter = adapterOfCluster(cluster);
  const send = (key?: string): unknown => adapter.send(['GET', 'k'], key);
  send('not used before');
  node.client = { isReady: false };
  node.connectPromise = Promise.resolve();
  send('connecting');
  node.connectPromise = undefined;
  assert.throws(() => send('lost'), /isn't ready/);
  send(undefined);
  node.client.isReady = true;
  send('back');
  assert.deepEqual(sent, ['not used before', 'connecting', undefined, 'back']);
});

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { textSlot } from '../../../../base/index.js';
import type { Reply } from '../../../../resp/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { CallOptions } from '../../../connection/connection.js';
import { ReplyFailure } from '../../../errors/errors.js';
import { hostTime } from '../../../time/time-source.js';
import type { CommandSender, Primaries } from '../../command-sender.js';
import { deleteByPrefix } from '../../delete-by-prefix.js';
import { primariesOf } from './cluster-scan.js';
import { ClientKeys } from './key-prefix.js';

const DEADLINE_MS = 1_000;

/** A cluster client whose CLUSTER SLOTS always gives the first half of the slots to `a`, and the second half to `b`. */
class LaggingCluster implements CommandSender {
  /** The slots of each primary in the CLUSTER NODES that scripts see. */
  owned: Record<string, string> = { a: '0-8191', b: '8192-16383' };
  /** The config epoch of `a`, which is the node that runs all scripts. */
  epoch = 1;
  onScan = (): void => {};
  /** The ACL denies the keys that do not have this prefix. */
  allowedPrefix = '';
  /** The slot through which each primary was scanned. */
  readonly scanned = new Map<string, number>();

  async call<B, R>(args: readonly Argument[], { take }: CallOptions<B, R> = {}): Promise<R> {
    const reply = this.#replyTo(args.map(String)) as Reply<B>;
    return take === undefined ? (reply as R) : take(reply);
  }

  primaries(prefix: string): Promise<Primaries> {
    return primariesOf(this, new ClientKeys(''), prefix, DEADLINE_MS);
  }

  #replyTo([command, , , key, id]: string[]): Reply<string | Buffer> {
    if (command === 'CLUSTER') {
      return [
        [0, 8191, ['10.0.0.1', 6379, 'a']],
        [8192, 16383, ['10.0.0.2', 6379, 'b']],
      ];
    }
    if (!key.startsWith(this.allowedPrefix))
      throw new ReplyFailure('EVAL', 'NOPERM No permissions to access a key', 'NOPERM');
    if (id !== undefined) {
      this.scanned.set(id, textSlot(key));
      if (id === 'a') this.onScan();
      return [Buffer.from('0'), []];
    }
    return Object.entries(this.owned)
      .map(
        ([node, slots]) =>
          `${node} ${node}:6379@16379 ${node === 'a' ? `myself,master - 0 0 ${this.epoch}` : 'master - 0 0 1'} connected ${slots}\n`,
      )
      .join('');
  }
}

test('a new primary is scanned even if CLUSTER SLOTS does not list it yet', async () => {
  const cluster = new LaggingCluster();
  cluster.owned = { a: '0-92 94-8191', b: '8192-16383', c: '93' };
  const { callers } = await cluster.primaries('shop:');
  for (const caller of callers) await caller.call(['SCAN', '0'], {});
  assert.deepEqual([...cluster.scanned.keys()].sort(), ['a', 'b', 'c']);
  assert.equal(cluster.scanned.get('c'), 93);
});

test('a move during the scan is noticed even if CLUSTER SLOTS does not show it yet', async () => {
  const cluster = new LaggingCluster();
  const primaries = await cluster.primaries('shop:');
  assert.equal(await primaries.haveMoved(DEADLINE_MS), false);
  cluster.owned = { a: '0-8192', b: '8193-16383' };
  assert.equal(await primaries.haveMoved(DEADLINE_MS), true);
});

test('if the ACL allows only the migrating slot, the error is temporary and does not blame the ACL', async () => {
  const cluster = new LaggingCluster();
  cluster.owned.a += ` [${textSlot('shop')}->-b]`;
  cluster.allowedPrefix = '{shop}:';
  await assert.rejects(cluster.primaries('{shop}:'), { code: 'NODE_DOWN', retryable: true });
  await assert.rejects(cluster.primaries('{other}:'), { replyCode: 'NOPERM' });
});

test('each scan during which a slot may have left and returned runs again', async () => {
  const cluster = new LaggingCluster();
  let scans = 0;
  cluster.onScan = () => {
    if (++scans <= 2) cluster.epoch += 2;
  };
  await deleteByPrefix(cluster, {
    prefix: 'shop:',
    deadlineMs: DEADLINE_MS,
    time: hostTime,
    remove: () => [],
  });
  assert.equal(scans, 3);
});

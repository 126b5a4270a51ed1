import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Topology } from '../../topology/index.js';
import { addressedLog } from './addressed-log.js';
import { p, twoShards } from './cluster-member.testkit.js';

test('the log shows addresses instead of node ids, once they are known', () => {
  const lines: string[] = [];
  const note = (message: string): void => void lines.push(message);
  let topology: Topology | undefined;
  const log = addressedLog({ debug: note, info: note, warn: note, error: note }, () => topology);
  const [named, unknown] = ['n-0123456789ab', 'n-ba9876543210'];
  log.info(`${named} begins shard 1 anew`);
  topology = { ...twoShards(), nodes: [{ ...p, node: named, host: '::1', port: 7001 }] };
  log.info(`${named} begins shard 1 anew, behind ${unknown}`);
  assert.deepEqual(lines, [
    `${named} begins shard 1 anew`,
    `[::1]:7001 begins shard 1 anew, behind ${unknown}`,
  ]);
});

/** A Nuthatch cluster of two shards, and the events that move a channel to another node. */
import assert from 'node:assert/strict';
import type { TestContext } from 'vitest';
import { moveDefaults } from '#layers/cluster';
import { startTestCluster } from '#layers/testing';
import { MoveHost } from '#src/server/cluster/move/move-host.js';
import { eventually } from '../harness/eventually.js';

const POLL = { intervalMs: 50 };

/** The requests are repeated, because they fail if a busy machine has just caused an election. */
export async function startChangingCluster(t: TestContext) {
  MoveHost.options = { ...moveDefaults, newShardMs: 0, coldStepMs: 0, drainedShardMs: 0 };
  const cluster = await startTestCluster({ shards: 2 });
  t.onTestFinished(() => {
    MoveHost.options = moveDefaults;
    return cluster.stop();
  });
  return {
    urls: cluster.urls,
    async handOver(channel: string): Promise<void> {
      const primary = cluster.primaryOf(channel);
      const isReplaced = async (): Promise<boolean> => {
        await primary.control.handOver();
        return cluster.primaryOf(channel) !== primary;
      };
      await eventually(isReplaced, 'the shard is handed over', POLL);
      await cluster.ready();
    },
    async removeShardOf(channel: string): Promise<void> {
      const { control } = cluster.primaryOf(channel);
      const shard = (await control.status()).copy?.shard ?? assert.fail('The primary has no shard.');
      const isRemoved = async (): Promise<boolean> => {
        const { shards, isResizing } = await control.status();
        if (shards.includes(shard) && !isResizing) await control.removeShards([shard]);
        return !shards.includes(shard) && !isResizing;
      };
      await eventually(isRemoved, 'the shard is removed', POLL);
      await cluster.ready();
    },
    async killPrimaryOf(channel: string): Promise<void> {
      await cluster.primaryOf(channel).kill();
      await cluster.writable(channel);
    },
  };
}

/** Options for cluster nodes on loopback, and their first topology. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { eventually as poll } from '#test/harness/eventually.js';
import {
  firstTopology,
  isRefusal,
  type Topology,
  type TopologyNode,
  topologyDefaults,
} from '../../topology/index.js';
import type { AgentHostOptions } from './agent/thread-messages.js';

/** Distinguishes a hang from slowness, in ms: several elections on a busy machine. */
const HANG_MS = 100_000;
/** Elections and leases take real time here. */
const LOOK_MS = 10;

/** Waits until the condition holds. */
export async function eventually(condition: () => boolean): Promise<void> {
  await poll(condition, String(condition), { timeoutMs: HANG_MS, intervalMs: LOOK_MS });
}

export const SECRET = 'a secret of these tests';

interface Ending {
  readonly folders: string[];
  readonly closes: (() => Promise<void>)[];
}

const endings = new WeakMap<TestContext, Ending>();

/** Cleanup after a test: first everything is closed, then the folders are removed. */
function endingOf(t: TestContext): Ending {
  const known = endings.get(t);
  if (known !== undefined) return known;
  const ending: Ending = { folders: [], closes: [] };
  endings.set(t, ending);
  t.onTestFinished(async () => {
    for (const close of ending.closes) await close();
    for (const folder of ending.folders) rmSync(folder, { recursive: true, force: true });
  });
  return ending;
}

export function closeAtEnd(t: TestContext, close: () => Promise<void>): void {
  endingOf(t).closes.push(close);
}

export function hostOptions(t: TestContext, part: Partial<AgentHostOptions> = {}): AgentHostOptions {
  const folder = mkdtempSync(join(tmpdir(), 'nuthatch-agent-'));
  endingOf(t).folders.push(folder);
  return {
    folder: join(folder, 'meta'),
    host: '127.0.0.1',
    port: 7000,
    bus: { host: '127.0.0.1', port: 0 },
    security: { secret: SECRET },
    zone: '',
    holdsData: true,
    seeds: [],
    ...part,
  };
}

export function addressOf({ host, busPort }: TopologyNode): string {
  return `${host}:${busPort}`;
}

/** A shard for each node, or fewer with replicas. */
export function firstOf(nodes: readonly TopologyNode[], shards: number, replicasPerShard: number): Topology {
  const first = firstTopology({
    clusterId: 'c-test',
    nodes,
    shards,
    replicasPerShard,
    ...topologyDefaults,
  });
  if (isRefusal(first)) assert.fail(first.refused);
  return first;
}

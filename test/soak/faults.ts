/** The faults of the soak test. Each begins while everything is healthy, and resolves when it has been undone. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChaosNode } from '../chaos/nodes.js';
import { ask, statusOf } from '../chaos/products.js';
import { eventually } from '../harness/eventually.js';
import type { TestPostgres } from '../harness/postgres.js';
import type { Seeded } from '../harness/seeded.js';
import type { ClusterEngine } from '../postgres/torture/engines.js';
import type { Application } from './application.js';
import type { Journal } from './journal.js';
import type { Disturbance } from './judge.js';
import type { PlainClient } from './plain-client.js';

export interface Targets {
  readonly engine: ClusterEngine;
  readonly postgres: TestPostgres;
  readonly application: Application;
  readonly plainClient: PlainClient;
  readonly journal: Journal;
  readonly random: Seeded;
}

export interface Fault extends Partial<Pick<Disturbance, 'kind' | 'mayLoseWrites'>> {
  /** @param ms How long an outage lasts. */
  inject(targets: Targets, ms: number): Promise<unknown>;
}

type Role = 'primary' | 'replica';

const POLL = { intervalMs: 250 };

export const faults = {
  'kill-primary': { mayLoseWrites: true, inject: (targets, ms) => killNode(targets, 'primary', ms) },
  'kill-replica': { inject: (targets, ms) => killNode(targets, 'replica', ms) },
  'pause-primary': { mayLoseWrites: true, inject: (targets, ms) => pauseNode(targets, 'primary', ms) },
  'pause-replica': { inject: (targets, ms) => pauseNode(targets, 'replica', ms) },
  'hand-over': { inject: handOver },
  'remove-and-add-shard': { inject: ({ engine }) => engine.resize() },
  'fill-memory': {
    kind: 'eviction',
    mayLoseWrites: true,
    inject: (targets, ms) => whileFull(targets, () => sleep(ms)),
  },
  'kill-full-primary': {
    mayLoseWrites: true,
    inject: (targets, ms) => whileFull(targets, () => killNode(targets, 'primary', ms)),
  },
  'kill-process': {
    inject: ({ application, random }) =>
      application.end([random.pick(application.workers.filter(({ isLongLived }) => !isLongLived))]),
  },
  'freeze-process': {
    inject: ({ application, random }, ms) =>
      application.whileFrozen([random.pick(application.workers)], () => sleep(ms)),
  },
  'kill-log-reader': { inject: killLogReader },
  'freeze-log-reader': {
    inject: ({ application }) =>
      application.whileFrozen(application.withRole('reader'), () => untilReader(application)),
  },
  'restart-database': {
    async inject({ postgres }, ms) {
      await postgres.shutDown();
      await sleep(ms);
      await postgres.start();
    },
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof faults;

/** Resolves to a numeric field of INFO, or to NaN if the node does not answer. */
export async function infoOf({ password }: ClusterEngine, node: ChaosNode, field: string): Promise<number> {
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(String(await ask(node, password, ['INFO'])))?.[1]);
}

/** The first node is never killed, so that a leak shows in its memory. */
async function killNode(targets: Targets, role: Role, ms: number): Promise<void> {
  const { cluster } = targets.engine;
  await cluster.kill(await drawNode(targets, role, cluster.nodes.all.slice(1)), () => sleep(ms));
}

async function pauseNode(targets: Targets, role: Role, ms: number): Promise<void> {
  await targets.engine.cluster.stop(await drawNode(targets, role), ms);
}

async function handOver(targets: Targets): Promise<void> {
  const node = await drawNode(targets, 'primary');
  // On a busy machine, the reply may come too late.
  assert.doesNotMatch(String(await ask(node, targets.engine.password, ['CLUSTER', 'HANDOVER'])), /^-/);
}

async function drawNode(
  { engine, journal, random }: Targets,
  role: Role,
  nodes = engine.cluster.nodes.all,
): Promise<ChaosNode> {
  const states = await Promise.all(nodes.map((node) => statusOf(node, engine.password)));
  const candidates = nodes.filter((_, at) => states[at]?.copy?.role === role);
  assert.ok(candidates.length > 0, `No node is a ${role}.`);
  const node = random.pick(candidates);
  journal.note(`The fault hits the ${role} ${node.place.name}, on port ${node.port}.`);
  return node;
}

async function whileFull(targets: Targets, work: () => Promise<void>): Promise<void> {
  const node = await drawNode(targets, 'primary');
  const evicted = (): Promise<number> => infoOf(targets.engine, node, 'evicted_keys');
  const before = await evicted();
  await targets.plainClient.whileFilling(async () => {
    await eventually(async () => (await evicted()) > before, 'the node evicts keys', POLL);
    await work();
  });
}

/** A long-lived reader must lose its role first, because it may not be killed. */
async function killLogReader({ application }: Targets): Promise<void> {
  const longLived = application.workers.filter(({ isLongLived }) => isLongLived);
  if (application.withRole('reader').some(({ isLongLived }) => isLongLived)) {
    await application.whileFrozen(longLived, () => untilReader(application));
    const hasSettled = (): boolean =>
      application.withRole('reader').length === 1 && application.withRole('spare').length === 1;
    await eventually(hasSettled, 'there are one reader and one spare', POLL);
  }
  await application.end(application.withRole('reader').filter(({ isLongLived }) => !isLongLived));
}

function untilReader(application: Application): Promise<void> {
  return eventually(() => application.withRole('reader').length > 0, 'another process reads the log', POLL);
}

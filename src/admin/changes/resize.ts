/**
 * Requests that shards are added or removed, and follows that resize until it is complete.
 *
 * The request changes the plan in the topology, and the primaries carry that plan out by themselves. This code only
 * watches them, so the resize does not depend on it, nor on the node that it talks to.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  isLeaving,
  isRefusal,
  isSameLife,
  OUTCOME_UNKNOWN,
  STILL_RESIZING,
  type Topology,
} from '../../topology/index.js';
import type { AskedNode } from '../connection/node-client.js';
import { ConnectionError, RefusedError } from '../connection/node-errors.js';
import { summarize } from '../view/cluster-summary.js';
import { type ClusterView, infoNumber, type NodeReport, viewCluster } from '../view/cluster-view.js';
import type { ResizeSummary } from '../view/resize-summary.js';
import type { AdminRefusal } from './admin-refusal.js';
import { ClusterWatch, POLL_MS } from './cluster-watch.js';
import { planResize, type ResizePlan, type ResizeRequest } from './resize-plan.js';

/** How long to wait for nodes that are joining, for the effect of a request, and for the end of the last step. */
const SETTLE_MS = 5_000;
/** The nodes of a machine join their cluster within this time after the first of them has started. */
const STARTING_MS = 10_000;
const MAX_REQUESTS = 3;
/** `carryOut` gives up when a fault has held the resize up for this long. The cluster repairs most faults sooner. */
const BLOCKED_MS = 120_000;

export interface PreparedResize {
  readonly watch: ClusterWatch;
  readonly plan: ResizePlan;
}

/**
 * Plans the resize, without changing anything. Rejects with the same errors as `viewCluster`.
 *
 * A script may run `add-shard` right after it has started a machine, before all of that machine's nodes have joined. If a
 * free node has only just started, this function therefore plans again instead of returning a refusal.
 */
export async function prepareResize(
  asked: AskedNode,
  request: ResizeRequest,
): Promise<PreparedResize | AdminRefusal> {
  const endMs = performance.now() + STARTING_MS;
  for (;;) {
    const view = await viewCluster(asked, { info: true });
    const prepared = await prepareOnce(asked, view, request);
    const mayChange = request.action === 'add' && view.nodes.some(isStarting) && performance.now() < endMs;
    if (!isRefusal(prepared) || !mayChange) return prepared;
    await sleep(POLL_MS);
  }
}

async function prepareOnce(
  asked: AskedNode,
  view: ClusterView,
  request: ResizeRequest,
): Promise<PreparedResize | AdminRefusal> {
  const watch = ClusterWatch.of(asked, view);
  if (isRefusal(watch)) return watch;
  const isQuiet = () => summarize(watch.view).leader !== undefined && !isAnyNodeJoining(watch);
  await watch.until(isQuiet, SETTLE_MS, { info: true });
  const plan = planResize(watch.view, watch.topology, request);
  return isRefusal(plan) ? plan : { watch, plan };
}

function isStarting(report: NodeReport): boolean {
  const seconds = infoNumber(report, 'uptime_in_seconds:') ?? Number.POSITIVE_INFINITY;
  return report.status?.copy === undefined && 1000 * seconds < STARTING_MS;
}

function isAnyNodeJoining({ view, topology }: ClusterWatch): boolean {
  return view.nodes.some(({ status }) => status && !topology.nodes.some((node) => isSameLife(node, status)));
}

/** Resolves with undefined when the resize is complete, and otherwise with the reason. */
export async function carryOut(
  { watch, plan }: PreparedResize,
  onProgress: (resize: ResizeSummary) => void,
  blockedMs = BLOCKED_MS,
): Promise<AdminRefusal | undefined> {
  const ids = plan.shards.map(({ id }) => id);
  if (!plan.isInProgress && !(await request(watch, plan))) return { refused: 'no-effect' };
  let slotsLeft = plan.slots;
  for (let unblockedAtMs = performance.now(); ; await watch.next()) {
    if (!isPlanned(watch.topology, plan)) return { refused: 'canceled', shards: ids };
    const { resize } = summarize(watch.view);
    if (resize === undefined) break;
    onProgress(resize);
    // Slots may move although their primaries cannot be reached from here.
    const hasMoved = resize.slotsLeft !== slotsLeft;
    slotsLeft = resize.slotsLeft;
    if (resize.remedy === undefined || hasMoved) unblockedAtMs = performance.now();
    else if (performance.now() - unblockedAtMs >= blockedMs)
      return { refused: 'held-up', afterMs: blockedMs, resize };
  }
  // The last step has ended an epoch, so its source needs a moment to get the write lease again.
  await watch.until(() => isSettled(watch), SETTLE_MS);
  return undefined;
}

/** Returns whether the request has taken effect. If its outcome is lost, the topology shows whether to resend it. */
async function request(watch: ClusterWatch, plan: ResizePlan): Promise<boolean> {
  const { version } = watch.topology;
  const words = [
    'CLUSTER',
    ...(plan.action === 'add'
      ? ['ADDSHARDS', String(plan.shards.length)]
      : ['REMOVESHARDS', ...plan.shards.map(({ id }) => String(id))]),
    ...(plan.copiesKeys ? [] : ['NOCOPY']),
  ];
  const hasEffect = () => watch.topology.version > version && isPlanned(watch.topology, plan);
  for (let sent = 1; ; sent++) {
    try {
      await watch.send(words);
    } catch (error) {
      const reply = error instanceof RefusedError ? error.message : '';
      // Another operator may have requested the same resize a moment earlier.
      if (reply.includes(STILL_RESIZING) && (await watch.until(hasEffect, SETTLE_MS))) return true;
      if (!reply.includes(OUTCOME_UNKNOWN) && !(error instanceof ConnectionError)) throw error;
      if (await watch.until(hasEffect, SETTLE_MS)) return true;
      if (sent === MAX_REQUESTS) throw error;
      continue;
    }
    return watch.until(hasEffect, SETTLE_MS);
  }
}

/** Returns whether the shards are, or are going to be, as the plan wants them. */
function isPlanned({ shards }: Topology, plan: ResizePlan): boolean {
  const stays = (id: number) => shards.some((shard) => shard.id === id && !isLeaving(shard));
  return plan.shards.every(({ id }) => stays(id) === (plan.action === 'add'));
}

function isSettled({ view, topology }: ClusterWatch): boolean {
  const isCurrent = view.nodes.every(
    ({ status }) => status === undefined || status.version >= topology.version,
  );
  return isCurrent && summarize(view).shards.every(({ writes }) => writes === 'yes');
}

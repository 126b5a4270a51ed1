/** Hands this node's shard over to a replica, either on request or before the node shuts down. */
import { setTimeout as sleep } from 'node:timers/promises';
import { GracefulStop, type HandedOver, HandOver, READ_LEASE_GRACE_MS } from '../../cluster/index.js';
import { isRefusal, type NodeId, type Topology } from '../../topology/index.js';
import type { AgentClient } from './agent/main/agent-client.js';
import type { ClusterMember } from './cluster-member.js';

const CHECK_MS = 2;
const REPLICA_CHECK_MS = 50;
/** How long to wait for the voters, which may be shutting down too. */
const ANSWER_MS = 2_000;
/** How long the topology that has caused a refusal may take to arrive. */
const NEWS_MS = 500;
const TIMED_OUT = Symbol('timed out');

type HandOverAgent = Pick<AgentClient, 'self' | 'log' | 'lease' | 'failedNodes' | 'release' | 'propose'>;

/** What a hand-over needs of the node that drives it. */
export interface HandOverSource {
  readonly agent: HandOverAgent;
  readonly copy: HandedOver;
  readonly topology: Topology | undefined;
  readonly hasHeldReplies: boolean;
  holdsLease(): boolean;
  flush(): void;
  released(): void;
}

/** A node that can hand its shard over. */
export interface HandOverMember extends ClusterMember {
  readonly agent: HandOverAgent;
  handOver(to?: NodeId): Promise<string | undefined>;
}

/**
 * Waits until no reply is held, or until the read lease of a frozen client must have ended. The hand-over would wait for
 * that too, but with writes blocked, so that no loaded value could be stored meanwhile.
 */
export async function waitForHeldReplies(member: HandOverSource): Promise<void> {
  const nowMs = (): number => member.agent.lease.readClocks().monotonicMs;
  const endMs = nowMs() + READ_LEASE_GRACE_MS;
  while (member.hasHeldReplies && nowMs() < endMs) await sleep(CHECK_MS);
}

/**
 * Resolves with the reason if the hand-over fails. The caller must block writes from before the call until `released`.
 */
export async function handOver(
  member: HandOverSource,
  to: NodeId | undefined,
  reason?: string,
): Promise<string | undefined> {
  const { agent, copy } = member;
  if (copy.role === 'primary' && !member.holdsLease())
    return 'this node does not hold the lease of its shard';
  member.flush();
  const begun = HandOver.begin(agent.self, copy, to, agent.lease.readClocks());
  if (isRefusal(begun)) return begun.refused;
  let next: ReturnType<HandOver['outcome']>;
  while (next === undefined) {
    // This sends the requests for answers.
    member.flush();
    await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
    next = begun.outcome(copy, agent.lease.readClocks(), member.hasHeldReplies);
  }
  if (isRefusal(next)) return next.refused;
  await agent.release();
  member.released();
  const outcome = await agent.propose([{ ...next, reason: reason ?? next.reason }]);
  if (outcome.kind === 'done') return undefined;
  // Once the write lease has been released, the leader may promote a replica before this proposal arrives.
  if (outcome.kind === 'refused') {
    const topology = await topologySince(member, outcome.version);
    const successor = topology?.shards.find(({ id }) => id === next.shard)?.primary?.node ?? agent.self.node;
    if (to === undefined ? successor !== agent.self.node : successor === to) return undefined;
  }
  const why = outcome.kind === 'not-leader' ? 'no voter leads at present' : outcome.why;
  return `the register refused the change: ${why}`;
}

/** Waits up to NEWS_MS for this version of the topology, and resolves with the newest one that the node has. */
async function topologySince(member: HandOverSource, version: number): Promise<Topology | undefined> {
  for (
    let waitedMs = 0;
    waitedMs < NEWS_MS && (member.topology?.version ?? 0) < version;
    waitedMs += CHECK_MS
  )
    await sleep(CHECK_MS);
  return member.topology;
}

/** Waits up to `withinMs` for a replica that is up to date, and hands the shard over to it. */
export async function handOverBeforeShutdown(
  member: HandOverMember,
  withinMs: number,
): Promise<string | undefined> {
  const { agent } = member;
  const begun = agent.lease.readClocks();
  const stop = new GracefulStop(begun, withinMs);
  const endMs = begun.monotonicMs + withinMs;
  let refusal = 'no replica is up to date';
  let attempt: Promise<string | undefined> | undefined;
  let hasWaited = false;
  for (;;) {
    const clocks = agent.lease.readClocks();
    const { role, followers, topology } = member;
    const isDead = (node: NodeId) => member.deadNodes.has(node);
    const hasFailed = (node: NodeId) => agent.failedNodes.has(node);
    const [self, holdsLease] = [member.self.node, member.holdsLease()];
    const next = stop.next({ self, role, followers, topology, holdsLease, isDead, hasFailed }, clocks);
    if (next === 'end') {
      if (role !== 'primary') return undefined;
      // A replica that has stopped since an earlier attempt was not merely slow.
      return followers.every(({ node }) => isDead(node)) ? 'it has no running replica' : refusal;
    }
    if (next === 'hand over') {
      // This is refused while an operator's hand-over is in progress, and is then retried.
      attempt ??= member.handOver();
      const problem = await inTime(attempt, endMs - clocks.monotonicMs);
      if (problem === undefined) return undefined;
      if (problem === TIMED_OUT) {
        refusal = 'the voters have not agreed to it in time';
      } else {
        refusal = problem;
        attempt = undefined;
      }
    }
    if (!hasWaited) agent.log.info('Delaying the shutdown until a replica is up to date and can take over.');
    hasWaited = true;
    await sleep(REPLICA_CHECK_MS);
  }
}

/** Resolves with the outcome, or with TIMED_OUT after ANSWER_MS or `withinMs`, whichever is shorter. */
async function inTime<T>(outcome: Promise<T>, withinMs: number): Promise<T | typeof TIMED_OUT> {
  const timer = new AbortController();
  const limit = sleep<typeof TIMED_OUT>(Math.min(ANSWER_MS, withinMs), TIMED_OUT, { signal: timer.signal });
  try {
    return await Promise.race([outcome, limit]);
  } finally {
    timer.abort();
  }
}

/**
 * The part of a simulated client that deletes and expires tags, flushes and clears all shards. The product's `FanOut` decides when
 * such a call is complete. In most runs, the client fetches the topology only when a round shows that it has to, so its
 * topology is usually out of date.
 *
 *   round: call the primaries ──> fetch the topology, if one has failed or knows a newer one ──> done, or another round
 *
 * A call is one command, except for `clear`: barrier, (scan, delete each key)*, barrier.
 */
import type { RandomSource } from '#layers/base';
import type { NodeId, Topology } from '#layers/topology';
import { FanOut, type FanOutReply } from '#src/engines/routing/cluster/fan-out.pure.js';
import type { Effects } from '../../program.js';
import { pick } from '../../random-streams.js';
import type { ClusterFact } from '../facts.js';
import type { ClientAnswer, ClientQuestion, Envelope } from '../messages.js';
import type { ResizeShape } from './resize-experiment.js';

export const TAGS: readonly string[] = ['#0', '#1', '#2'];

/** Returns one tag, or two, as a value has that inherits a tag from another one. */
export function drawTags(random: RandomSource): string[] {
  return pick(random, [...TAGS.map((tag) => [tag]), TAGS.slice(1)]);
}

const PATIENCE_MS = 1_500;
const AGAIN_MS = 100;
/** `flush-one` is a FLUSHALL that reaches only one shard, so it promises nothing about the others. */
const JOBS = ['delete-tag', 'delete-tag', 'expire-tag', 'clear', 'clear', 'flush', 'flush-one'] as const;

type FanOutEffects = Effects<Envelope, never, ClusterFact>;
type ShardDone = Extract<ClientAnswer, { kind: 'client/shard-done' }>;
/** Yields the commands that a call sends together, and receives their replies, except those to deletes. */
type Commands = Generator<readonly ClientQuestion[], void, readonly ShardDone[]>;

/** The call of one primary. */
interface Call {
  readonly shard: number;
  readonly node: NodeId;
  readonly commands: Commands;
  awaited: Set<number>;
  replies: ShardDone[];
  readonly versions: number[];
}

interface Job {
  readonly id: number;
  readonly what: (typeof JOBS)[number];
  readonly tag: string;
  readonly fanOut: FanOut;
}

interface Round {
  readonly used: Topology;
  readonly calls: Set<Call>;
  readonly replies: FanOutReply[];
  /** The node that is asked for the topology after the calls. */
  informant: NodeId | undefined;
}

export class FanOutClient {
  readonly #life: string;
  readonly #random: RandomSource;
  readonly #nodes: readonly NodeId[];
  readonly #shape: ResizeShape;
  readonly #nextId: () => number;
  #topology: Topology | undefined;
  #job: Job | undefined;
  #round: Round | undefined;
  /** When the next round begins, or when the client stops waiting for the present one. */
  #dueMs = 0;

  constructor(
    life: string,
    random: RandomSource,
    nodes: readonly NodeId[],
    shape: ResizeShape,
    nextId: () => number,
  ) {
    this.#life = life;
    this.#random = random;
    this.#nodes = nodes;
    this.#shape = shape;
    this.#nextId = nextId;
  }

  tick(nowMs: number, effects: FanOutEffects): void {
    // Each flush makes a copy start again, so the resize can be expected to complete only without them.
    if (nowMs < this.#dueMs || (this.#job === undefined && this.#shape.log.isHealed)) return;
    this.#dueMs = nowMs + PATIENCE_MS;
    const round = this.#round;
    if (this.#topology === undefined) this.#fetch(this.#someNode(), effects);
    else if (round === undefined) this.#beginRound(this.#topology, effects);
    else if (round.calls.size === 0) this.#finishRound(round, nowMs, effects);
    else for (const call of round.calls) this.#endCall(round, call, false, nowMs, effects);
  }

  receive(answer: ClientAnswer, nowMs: number, effects: FanOutEffects): void {
    const round = this.#round;
    if (answer.kind === 'client/known-topology') {
      if (answer.topology.version > (this.#topology?.version ?? 0)) this.#topology = answer.topology;
      if (round?.calls.size === 0) this.#finishRound(round, nowMs, effects);
      return;
    }
    const call = [...(round?.calls ?? [])].find(({ awaited }) => awaited.delete(answer.id));
    if (round === undefined || call === undefined) return;
    if (answer.kind === 'client/shard-done') {
      call.replies.push(answer);
      call.versions.push(answer.version);
    } else if (answer.kind !== 'client/done') {
      this.#endCall(round, call, false, nowMs, effects);
      return;
    }
    this.#dueMs = nowMs + PATIENCE_MS;
    if (call.awaited.size === 0 && !this.#sendNext(call, effects))
      this.#endCall(round, call, true, nowMs, effects);
  }

  #beginRound(used: Topology, effects: FanOutEffects): void {
    const isFirst = this.#job === undefined;
    const job = this.#job ?? this.#beginJob(effects);
    if (isFirst && job.what === 'clear' && this.#shape.fetchesFirst) {
      // This round calls no shard. Afterwards, the client may know of a move before its target does.
      this.#round = { used, calls: new Set(), replies: [], informant: undefined };
      this.#fetch(this.#someNode(), effects);
      return;
    }
    const ids =
      job.what === 'flush-one' ? [pick(this.#random, used.shards).id] : job.fanOut.shardsToCall(used);
    const calls = new Set<Call>();
    for (const { id, primary } of used.shards) {
      if (!ids.includes(id) || primary === undefined) continue;
      const commands = this.#commandsOf(job);
      const call = {
        shard: id,
        node: primary.node,
        commands,
        awaited: new Set<number>(),
        replies: [],
        versions: [],
      };
      calls.add(call);
      this.#sendNext(call, effects);
    }
    this.#round = { used, calls, replies: [], informant: undefined };
  }

  #beginJob(effects: FanOutEffects): Job {
    const [id, what, tag] = [this.#nextId(), pick(this.#random, JOBS), pick(this.#random, TAGS)];
    if (what !== 'flush-one')
      effects.report({ kind: 'fan-out-began', id, what, tag: what.endsWith('-tag') ? tag : undefined });
    this.#job = { id, what, tag, fanOut: new FanOut() };
    return this.#job;
  }

  *#commandsOf({ what, tag }: Job): Commands {
    const change = { tag, kind: what === 'delete-tag' ? 'delete' : 'expire', isChecked: true } as const;
    if (what.endsWith('-tag')) yield [{ kind: 'client/change-tag', id: this.#nextId(), change }];
    else if (what === 'clear') yield* this.#clear();
    else yield [{ kind: 'client/flush', id: this.#nextId() }];
  }

  *#clear(): Commands {
    yield [{ kind: 'client/barrier', id: this.#nextId() }];
    for (let after = ''; ; ) {
      const [{ keys }] = yield [{ kind: 'client/scan', id: this.#nextId(), after }];
      if (keys.length === 0) break;
      yield keys.map((key) => ({ kind: 'client/delete', id: this.#nextId(), key }));
      after = keys[keys.length - 1];
    }
    // A key that the scan has not found may have been removed by a delete that has not been confirmed yet.
    yield [{ kind: 'client/barrier', id: this.#nextId() }];
  }

  /** Returns false if the call has no more commands. */
  #sendNext(call: Call, effects: FanOutEffects): boolean {
    const next = call.commands.next(call.replies);
    if (next.done === true) return false;
    call.replies = [];
    for (const body of next.value) {
      if ('id' in body) call.awaited.add(body.id);
      effects.send(call.node, { life: this.#life, body });
    }
    return true;
  }

  #endCall(round: Round, call: Call, isDone: boolean, nowMs: number, effects: FanOutEffects): void {
    const { shard, node, versions } = call;
    const [versionBefore, versionAfter] = [versions[0], versions[versions.length - 1]];
    round.calls.delete(call);
    if (isDone) round.replies.push({ shard, versionBefore, versionAfter });
    if (!isDone) round.informant ??= this.#someNode();
    else if (versionAfter > round.used.version) round.informant = node;
    if (round.calls.size > 0) return;
    if (round.informant === undefined) this.#finishRound(round, nowMs, effects);
    else this.#fetch(round.informant, effects);
  }

  #finishRound({ used, replies }: Round, nowMs: number, effects: FanOutEffects): void {
    const { id, what, fanOut } = this.#job as Job;
    fanOut.finishRound({ used, slotsVersion: used.version, replies }, this.#topology ?? used);
    this.#round = undefined;
    if (what !== 'flush-one' && !fanOut.isComplete) {
      effects.mark('fan-out-again');
      this.#dueMs = nowMs + AGAIN_MS;
      return;
    }
    if (what !== 'flush-one') effects.report({ kind: 'fan-out-done', id });
    effects.mark(`fan-out-${what}`);
    this.#job = undefined;
    this.#dueMs = nowMs + this.#random.below(this.#shape.fanOutPauseMs);
  }

  #fetch(node: NodeId, effects: FanOutEffects): void {
    effects.send(node, { life: this.#life, body: { kind: 'client/topology', id: this.#nextId() } });
  }

  #someNode(): NodeId {
    return `@${pick(this.#random, this.#nodes)}`;
  }
}

/**
 * Runs the product's `SlotMover` on a simulated node, and reports the moves to the checkers. This is the model of
 * src/server/cluster/move/move-host.ts.
 */
import {
  type EpochEndingChange,
  type MoveConditions,
  type MoveMessage,
  moveDefaults,
  type Outbox,
  SlotMover,
  type TagChange,
} from '#layers/cluster';
import {
  type Change,
  changeTopology,
  copiesKeys,
  isRefusal,
  isResizing,
  type NodeId,
  type NodeLife,
  nextMove,
  type Shard,
  slotsOf,
  type Topology,
} from '#layers/topology';
import type { MoveCause } from '../facts.js';
import { hasSlot, type StoredTag, type Write } from '../map-store.js';
import type { ClientQuestion, MoveBundle } from '../messages.js';
import type { ServiceParts, ServiceStep } from '../node-service.js';
import { isInRanges } from '../slot-of.js';
import { MapMoveStore } from './map-move-store.js';
import { Meddler } from './meddler.js';
import { type ResizeRequest, resizeChange } from './operator.js';

/** What a move needs of the node's service. */
export interface MovingService {
  conditions(step: ServiceStep): MoveConditions;
  execute(write: Write, cause: MoveCause, step: ServiceStep): void;
  useTag(tag: string, step: ServiceStep): StoredTag;
  dropMany(write: Write, step: ServiceStep): void;
  answer(question: ClientQuestion, step: ServiceStep): void;
}

interface Received {
  readonly from: NodeLife;
  readonly bundle: MoveBundle;
}

export class NodeMoves {
  /** Until this monotonic time, the main thread receives no topology from the agent. */
  learnsFromMs = Number.NEGATIVE_INFINITY;
  readonly #parts: ServiceParts;
  readonly #service: MovingService;
  readonly #mover: SlotMover<Write>;
  readonly #store: MapMoveStore;
  /** The values whose tag was evicted here. Their copies may stay valid until a client tries to delete them. */
  #orphans: Write[] = [];
  readonly #meddler: Meddler<Received>;
  /** The change that this node has decided on, until it has been proposed. */
  #decided: { readonly change: EpochEndingChange; readonly atMs: number } | undefined;
  #topology!: Topology;
  /** The step in which the mover was last allowed to change the store. */
  #step!: ServiceStep;

  constructor(parts: ServiceParts, service: MovingService) {
    const { self, copy, life, resize } = parts;
    this.#parts = parts;
    this.#service = service;
    const store = new MapMoveStore(parts.store, life, {
      execute: (write, cause) => {
        service.execute(write, cause, this.#step);
        this.#step.mark(cause);
      },
      useTag: (tag) => service.useTag(tag, this.#step),
      changeTag: (write) => {
        service.dropMany(write, this.#step);
        this.#step.mark('tag-passed-on');
      },
      refused: (key) => {
        this.#step.report({ kind: 'drops', keys: [key] });
        this.#step.mark('tag-refused');
      },
    });
    this.#store = store;
    const options = resize?.moveOptions ?? moveDefaults;
    this.#mover = new SlotMover({ self, copy, store, sizeOf: () => 1, options });
    this.#meddler = new Meddler(life, resize);
  }

  get pausesWrites(): boolean {
    return this.#mover.pausesWrites;
  }

  learn(topology: Topology, { clocks }: ServiceStep): void {
    this.#topology = topology;
    this.#mover.learn(topology, clocks);
  }

  wrote(write: Write): void {
    this.#mover.wrote(write);
  }

  tagChanged(change: TagChange, step: ServiceStep): void {
    this.#mover.tagChanged(change, step.clocks);
    this.#reportTag(change.tag, change.isChecked, step);
    if (change.kind === 'delete')
      this.#orphans = this.#orphans.filter(({ tags }) => !tags?.some(({ tag }) => tag === change.tag));
  }

  scanned(): void {
    this.#store.scanned();
    this.#orphans = [];
  }

  flushed(step: ServiceStep): void {
    if (this.#mover.isMoving) step.mark('flush-during-move');
    this.#mover.flushed();
  }

  /** Proposes what an operator asks for. */
  resize(request: ResizeRequest, { clocks, agentOutbox, mark }: ServiceStep): void {
    const { agent } = this.#parts;
    const topology = agent.committed;
    const isAlive = (node: NodeId): boolean => agent.membership.aliveAs(node) !== undefined;
    const change = topology && resizeChange(topology, request, isAlive);
    if (topology === undefined || change === undefined || isRefusal(changeTopology(topology, change))) return;
    agent.propose([change], clocks, agentOutbox);
    if (isResizing(topology)) mark('plan-changes');
  }

  tick(step: ServiceStep): void {
    if (this.#parts.copy.role !== 'primary') return;
    this.#step = step;
    const echo = this.#mover.isMoving ? this.#meddler.echo() : undefined;
    if (echo !== undefined) this.#receive(echo, step);
    if (this.#mover.isSweeping) this.#mover.sweep(this.#service.conditions(step), step.clocks);
    this.#advance(step);
  }

  /** A replica may have confirmed writes that a move waits for. */
  confirmed(step: ServiceStep): void {
    if (this.#mover.isMoving) this.#advance(step);
  }

  receive(from: NodeLife, bundle: MoveBundle, step: ServiceStep): void {
    if (!this.#meddler.loses({ from, bundle })) this.#receive({ from, bundle }, step);
  }

  #receive({ from, bundle: { messages } }: Received, step: ServiceStep): void {
    this.#step = step;
    this.#advance(step, (outbox) => {
      for (const message of messages)
        this.#mover.receive(from, message, this.#service.conditions(step), step.clocks, outbox);
    });
    if (!messages.some((one) => one.kind === 'move/batch' && one.writes.length === 0)) return;
    step.mark('move-arrives', from.node);
    if (this.#meddler.handsOver()) this.#service.answer({ kind: 'client/hand-over' }, step);
    else this.learnsFromMs = step.clocks.monotonicMs + this.#meddler.delayMs();
  }

  /** Must be called after `learn` if this primary has gained slots. */
  gained(topologyBefore: Topology, { id, epoch }: Shard, step: ServiceStep): void {
    const [before, after] = [slotsOf(topologyBefore, id), slotsOf(this.#topology, id)];
    const values = this.#valuesOf((key) => isInRanges(after, key) && !isInRanges(before, key));
    step.report({ kind: 'gained', shard: id, epoch, before, after, values });
    step.mark('slots-gained');
    for (const [key, value] of values)
      if (this.#parts.store.entryOf(key)?.tags)
        step.mark(value < 0 ? 'stale-value-moved' : 'tagged-value-moved');
    for (const question of this.#meddler.deletes(values.keys())) this.#service.answer(question, step);
  }

  /** Only a mutant keeps its write lease. */
  protected release({ clocks, agentOutbox }: ServiceStep): void {
    this.#parts.agent.release(clocks, agentOutbox);
  }

  /** Lets the mover take a step, and sends one bundle to each node for which it has messages. */
  #advance(step: ServiceStep, first?: (outbox: Outbox<MoveMessage<Write>>) => void): void {
    const bundles = new Map<NodeId, MoveMessage<Write>[]>();
    const notes: string[] = [];
    const outbox: Outbox<MoveMessage<Write>> = {
      send: (to, message) => bundles.set(to, [...(bundles.get(to) ?? []), message]),
      note: (what) => notes.push(what),
      persist() {},
      sendAfterPersist() {},
    };
    first?.(outbox);
    const ranges = this.#mover.isMoving ? nextMove(this.#topology)?.ranges : undefined;
    for (const request of ranges ? this.#meddler.requests(ranges) : []) this.#service.answer(request, step);
    if (ranges !== undefined) this.#evictTag(step);
    const change = this.#mover.tick(this.#service.conditions(step), step.clocks, outbox);
    for (const [to, messages] of bundles) step.sendBundle(to, { kind: 'move/bundle', messages });
    // A note may be a mark. A fault at that mark is more dangerous once the messages are on their way.
    for (const note of notes) step.agentOutbox.note(note);
    if (change?.kind === 'move-slots') this.#reportMove(change, step);
    if (change !== undefined)
      this.#decided = { change, atMs: step.clocks.monotonicMs + this.#meddler.delayMs() };
    this.#endEpoch(step);
  }

  #evictTag(step: ServiceStep): void {
    const { store } = this.#parts;
    const tag = this.#meddler.evictedTag();
    if (tag === undefined || this.pausesWrites || !this.#service.conditions(step).isActive) return;
    if (!this.#parts.copy.mayWrite(step.clocks)) return;
    this.#orphans.push(...store.keysWith(tag).flatMap((key) => store.entryOf(key) ?? []));
    this.#service.dropMany(store.tagChange(tag, 'delete'), step);
    this.#reportTag(tag, true, step);
    for (const question of this.#meddler.afterEviction()) this.#service.answer(question, step);
  }

  #reportTag(tag: string, isChecked: boolean, step: ServiceStep): void {
    const { id, epoch } = this.#parts.copy.shard as Shard;
    step.report({ kind: 'tag-changed', shard: id, epoch, tag, isChecked });
  }

  /** As in the product, the proposal goes first. */
  #endEpoch(step: ServiceStep): void {
    if (this.#decided === undefined || step.clocks.monotonicMs < this.#decided.atMs) return;
    const { change } = this.#decided;
    this.#decided = undefined;
    if (this.#parts.agent.writable?.epoch !== change.epoch) return;
    this.#parts.agent.propose([change], step.clocks, step.agentOutbox);
    this.release(step);
  }

  #reportMove({ shard, epoch, target, targetEpoch, ranges }: Change<'move-slots'>, step: ServiceStep): void {
    const keepsKeys = copiesKeys(this.#topology);
    const kept = this.#valuesOf((key) => isInRanges(ranges, key) && keepsKeys);
    const dropped = this.#valuesOf((key) => isInRanges(ranges, key) && !keepsKeys);
    for (const orphan of this.#orphans)
      if (this.#parts.store.entryOf(orphan.key) === orphan) dropped.set(orphan.key, orphan.value as number);
    step.report({ kind: 'proposes-move', shard, epoch, target, targetEpoch, ranges, kept, dropped });
    step.report({ kind: 'drops', keys: [...dropped.keys()] });
    const peer = this.#topology.shards.find(({ id }) => id === target)?.primary?.node;
    step.mark(copiesKeys(this.#topology) ? 'proposes-move' : 'proposes-cold-move', peer);
  }

  #valuesOf(isWanted: (key: string) => boolean): Map<string, number> {
    const { store } = this.#parts;
    const keys = store.keys().filter((key) => hasSlot(key) && isWanted(key));
    return new Map(keys.map((key) => [key, store.read(key) ?? -(store.entries.get(key) as number)]));
  }
}

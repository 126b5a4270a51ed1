/**
 * Runs the product's `SlotMover` on a simulated node, and reports the moves to the checkers. This is the model of
 * src/server/cluster/move/move-host.ts.
 */
import {
  type EpochEndingChange,
  type MoveConditions,
  type MoveMessage,
  type Outbox,
  SlotMover,
} from '#layers/cluster';
import {
  type Change,
  changeTopology,
  copiesKeys,
  isRefusal,
  isResizing,
  type NodeId,
  type NodeLife,
  type Shard,
  slotsOf,
  type Topology,
} from '#layers/topology';
import type { MoveCause } from '../facts.js';
import { hasSlot, type Write } from '../map-store.js';
import type { MoveBundle } from '../messages.js';
import type { ServiceParts, ServiceStep } from '../node-service.js';
import { isInRanges } from '../slot-of.js';
import { MapMoveStore } from './map-move-store.js';
import { type ResizeRequest, resizeChange } from './operator.js';

/** What a move needs of the node's service. */
export interface MovingService {
  conditions(step: ServiceStep): MoveConditions;
  execute(write: Write, cause: MoveCause, step: ServiceStep): void;
}

export class NodeMoves {
  readonly #parts: ServiceParts;
  readonly #service: MovingService;
  readonly #mover: SlotMover<Write>;
  #topology!: Topology;
  /** The step in which the mover was last allowed to change the store. */
  #step!: ServiceStep;

  constructor(parts: ServiceParts, service: MovingService) {
    const { self, copy, life, moveOptions: options } = parts;
    this.#parts = parts;
    this.#service = service;
    const store = new MapMoveStore(parts.store, life, (write, cause) => {
      service.execute(write, cause, this.#step);
      this.#step.mark(cause);
    });
    this.#mover = new SlotMover({ self, copy, store, sizeOf: () => 1, options });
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
    if (this.#mover.isSweeping) this.#mover.sweep(this.#service.conditions(step), step.clocks);
    this.#advance(step);
  }

  /** A replica may have confirmed writes that a move waits for. */
  confirmed(step: ServiceStep): void {
    if (this.#mover.isMoving) this.#advance(step);
  }

  receive(from: NodeLife, { messages }: MoveBundle, step: ServiceStep): void {
    this.#step = step;
    this.#advance(step, (outbox) => {
      for (const message of messages)
        this.#mover.receive(from, message, this.#service.conditions(step), step.clocks, outbox);
    });
    if (messages.some((one) => one.kind === 'move/batch' && one.writes.length === 0))
      step.mark('move-arrives', from.node);
  }

  /** Must be called after `learn` if this primary has gained slots. */
  reportGain(topologyBefore: Topology, { id }: Shard, step: ServiceStep): void {
    const [before, after] = [slotsOf(topologyBefore, id), slotsOf(this.#topology, id)];
    const values = this.#valuesOf((key) => isInRanges(after, key) && !isInRanges(before, key));
    step.report({ kind: 'gained', shard: id, before, after, values });
    step.mark('slots-gained');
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
    const change = this.#mover.tick(this.#service.conditions(step), step.clocks, outbox);
    for (const [to, messages] of bundles) step.sendBundle(to, { kind: 'move/bundle', messages });
    // A note may be a mark. A fault at that mark is more dangerous once the messages are on their way.
    for (const note of notes) step.agentOutbox.note(note);
    if (change !== undefined) this.#endEpoch(change, step);
  }

  /** As in the product, the proposal goes first. */
  #endEpoch(change: EpochEndingChange, step: ServiceStep): void {
    if (change.kind === 'move-slots') this.#reportMove(change, step);
    this.#parts.agent.propose([change], step.clocks, step.agentOutbox);
    this.release(step);
  }

  #reportMove({ shard, epoch, target, ranges }: Change<'move-slots'>, step: ServiceStep): void {
    const isKept = (key: string): boolean =>
      copiesKeys(this.#topology) && this.#parts.store.entryOf(key)?.tag === undefined;
    const kept = this.#valuesOf((key) => isInRanges(ranges, key) && isKept(key));
    const dropped = this.#valuesOf((key) => isInRanges(ranges, key) && !isKept(key));
    step.report({ kind: 'proposes-move', shard, epoch, target, ranges, kept });
    step.report({ kind: 'drops', keys: [...dropped.keys()] });
    const peer = this.#topology.shards.find(({ id }) => id === target)?.primary?.node;
    step.mark(copiesKeys(this.#topology) ? 'proposes-move' : 'proposes-cold-move', peer);
  }

  #valuesOf(isWanted: (key: string) => boolean): Map<string, number> {
    const { store } = this.#parts;
    const keys = store.keys().filter((key) => hasSlot(key) && isWanted(key));
    return new Map(keys.map((key) => [key, store.read(key) as number]));
  }
}

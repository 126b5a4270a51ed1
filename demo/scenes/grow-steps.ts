/**
 * Finds the steps of a resize by watching the topology, and measures how long each step pauses plain writes. It keeps
 * setting a key in one of the slots that move next, so the slowest SET of a step includes both the pause of the source
 * and the redirection to the target. The connections to all nodes are opened in advance.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { SLOT_COUNT, textSlot } from '#layers/base';
import { nextMove, SlotSet, SlotTable, type Topology } from '#layers/topology';
import { topologyIn } from '../../test/chaos/products.js';
import { RawConnection } from '../../test/harness/connection.js';
import type { Machines } from './grow-machines.js';

const CHECK_EVERY_MS = 100;
const SET_EVERY_MS = 20;
/** A SET belongs to the nearest step, unless it has ended more than this time before or after that step. */
const NEAR_STEP_MS = 1000;

export interface Step {
  /** When the step was seen, on the clock of `performance.now()`. */
  readonly atMs: number;
  readonly source: number;
  readonly target: number;
  readonly slots: number[];
  pauseMs: number;
}

export class StepWatch {
  readonly #machines: Machines;
  readonly #connections: RawConnection[] = [];
  /** This key is kept for the next resize, whose first step may be over before its plan has been seen. */
  #key = 'probe:0';
  #sets: { readonly endMs: number; readonly ms: number }[] = [];
  #steps: Step[] = [];
  #loops: Promise<void>[] = [];
  #isRunning = false;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  async start(): Promise<void> {
    const [check, set] = [await this.#topologyCheck(), await this.#timedSet()];
    this.#sets = [];
    this.#steps = [];
    this.#isRunning = true;
    this.#loops = [this.#repeat(check, CHECK_EVERY_MS), this.#repeat(set, SET_EVERY_MS)];
  }

  /** Rejects if a SET has failed. */
  async stop(): Promise<Step[]> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
    for (const { endMs, ms } of this.#sets) {
      const distance = ({ atMs }: Step): number => Math.abs(atMs - endMs);
      const nearest = Math.min(...this.#steps.map(distance));
      if (nearest > NEAR_STEP_MS + ms) continue;
      for (const step of this.#steps)
        if (distance(step) === nearest) step.pauseMs = Math.max(step.pauseMs, ms);
    }
    return this.#steps;
  }

  close(): void {
    this.#isRunning = false;
    for (const connection of this.#connections) connection.close();
  }

  async #topologyCheck(): Promise<() => Promise<void>> {
    const connection = await this.#connect(this.#machines.nodes[0]);
    let before: Topology | undefined;
    return async () => {
      const topology = topologyIn(await connection.call('CLUSTER', 'TOPOLOGY'));
      if (topology === undefined || topology.version === before?.version) return;
      if (before !== undefined) this.#steps.push(...stepsBetween(before, topology));
      before = topology;
      const move = nextMove(topology);
      if (move !== undefined) this.#key = keyIn(new SlotSet(move.ranges));
    };
  }

  async #timedSet(): Promise<() => Promise<void>> {
    const nodes = new Map<string, RawConnection>();
    for (const node of this.#machines.nodes)
      nodes.set(`${node.host}:${node.port}`, await this.#connect(node));
    let [connection] = nodes.values();
    return async () => {
      const key = this.#key;
      const startMs = performance.now();
      for (;;) {
        const reply = String(await connection.call('SET', key, 'probe'));
        if (reply === 'OK') break;
        const owner = nodes.get(/^-MOVED \d+ (.*)$/.exec(reply)?.[1] ?? '');
        if (owner !== undefined) connection = owner;
        else if (reply.startsWith('-CLUSTERDOWN') && this.#isRunning) await sleep(SET_EVERY_MS);
        else throw new Error(`A plain SET has failed: ${reply}`);
      }
      const endMs = performance.now();
      this.#sets.push({ endMs, ms: endMs - startMs });
    };
  }

  async #connect({ host, port }: Machines['nodes'][number]): Promise<RawConnection> {
    const connection = await RawConnection.open(port, host);
    this.#connections.push(connection);
    await connection.call('AUTH', this.#machines.password);
    return connection;
  }

  #repeat(task: () => Promise<void>, pauseMs: number): Promise<void> {
    const loop = (async () => {
      for (; this.#isRunning; await sleep(pauseMs)) await task();
    })();
    // `stop` reports the failure.
    loop.catch(() => {});
    return loop;
  }
}

function keyIn(slots: SlotSet): string {
  let number = 0;
  while (!slots.has(textSlot(`probe:${number}`))) number++;
  return `probe:${number}`;
}

function stepsBetween(before: Topology, after: Topology): Step[] {
  const [sources, targets] = [new SlotTable(before.slots), new SlotTable(after.slots)];
  const atMs = performance.now();
  const steps = new Map<string, Step>();
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    const [source, target] = [sources.ownerOf(slot), targets.ownerOf(slot)];
    if (source === target) continue;
    const step = steps.get(`${source} ${target}`) ?? { atMs, source, target, slots: [], pauseMs: 0 };
    steps.set(`${source} ${target}`, step);
    step.slots.push(slot);
  }
  return [...steps.values()];
}

/**
 * Finds the steps of a resize by watching the topology, and measures how long each step pauses plain writes. For every
 * pending move, an ioredis client keeps setting a key in one of the moving slots. The slowest SET of a step therefore
 * includes the pause of the source, the redirection, and the connection to the target.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'ioredis';
import { SLOT_COUNT, textSlot } from '#layers/base';
import { pendingMoves, SlotSet, SlotTable, type Topology } from '#layers/topology';
import { topologyOf } from '../../test/chaos/products.js';
import type { Machines } from './grow-machines.js';

const CHECK_EVERY_MS = 50;
const SET_EVERY_MS = 10;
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
  readonly #client: Cluster;
  /** These keys are kept for the next resize, whose first step may be over before its plan has been seen. */
  readonly #keys: string[] = [];
  #sets: { readonly endMs: number; readonly ms: number }[] = [];
  #steps: Step[] = [];
  #loops: Promise<void>[] = [];
  #isRunning = false;

  constructor(machines: Machines) {
    const { places, password } = machines;
    this.#machines = machines;
    this.#client = new Cluster([{ host: places[0].host, port: places[0].port }], {
      redisOptions: { password },
    });
  }

  async start(): Promise<void> {
    if (this.#client.status !== 'ready') await once(this.#client, 'ready');
    this.#sets = [];
    this.#steps = [];
    this.#loops = [];
    this.#isRunning = true;
    this.#repeat(this.#topologyCheck(), CHECK_EVERY_MS);
    for (const key of this.#keys) this.#keepSetting(key);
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
    this.#client.disconnect();
  }

  #topologyCheck(): () => Promise<void> {
    const { places, password } = this.#machines;
    let before: Topology | undefined;
    return async () => {
      const topology = await topologyOf(places[0], password);
      if (topology === undefined || topology.version === before?.version) return;
      if (before !== undefined) this.#steps.push(...stepsBetween(before, topology));
      before = topology;
      for (const { ranges } of pendingMoves(topology)) this.#cover(new SlotSet(ranges));
    };
  }

  /** Makes sure that a key in these slots is being set. */
  #cover(slots: SlotSet): void {
    if (this.#keys.some((key) => slots.has(textSlot(key)))) return;
    let number = 0;
    while (!slots.has(textSlot(`probe:${number}`))) number++;
    this.#keys.push(`probe:${number}`);
    this.#keepSetting(`probe:${number}`);
  }

  #keepSetting(key: string): void {
    this.#repeat(async () => {
      const startMs = performance.now();
      await this.#client.set(key, 'probe');
      const endMs = performance.now();
      this.#sets.push({ endMs, ms: endMs - startMs });
    }, SET_EVERY_MS);
  }

  #repeat(task: () => Promise<void>, pauseMs: number): void {
    const loop = (async () => {
      for (; this.#isRunning; await sleep(pauseMs)) await task();
    })();
    // `stop` reports the failure.
    loop.catch(() => {});
    this.#loops.push(loop);
  }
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

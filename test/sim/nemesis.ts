/**
 * Starts and ends the faults of a run: planned ones at their times, aimed ones at their marks. A fault is skipped if
 * too many are active, if too many disks would be lost, or if `chosen` does not contain it.
 */

import { assert, type Random } from '#layers/base';
import type { FaultsAtMarks } from './aimed-faults.js';
import {
  concernsClients,
  describeFault,
  type Fault,
  type HostFaultEvent,
  type HostList,
  isLinkFault,
} from './faults.js';
import type { SimHost } from './host.js';
import type { Observers } from './observers.js';
import type { World, WorldEvents } from './world.js';

/** Hosts that restart together do not start at the same moment. */
const MAX_RESTART_SPREAD_MS = 2000;

export interface NemesisLimits {
  readonly maxActive: number;
  readonly maxLostDisks: number;
  /** The faults that may happen; by default all. */
  readonly chosen: ReadonlySet<string> | undefined;
}

/** A fault that has begun, and the lives it has stopped; it does not concern later ones. */
interface Active {
  readonly fault: Fault;
  readonly lives: readonly number[];
}

export class Nemesis<M, D, F> implements WorldEvents {
  /** In their order. */
  readonly begun: Fault[] = [];
  readonly #hostList: HostList;
  readonly #aim: FaultsAtMarks;
  readonly #limits: NemesisLimits;
  readonly #observers: Observers<F>;
  readonly #random: Random;
  readonly #active = new Set<Active>();
  #world: World<M, D, F> | undefined;
  #lostDisks = 0;
  #isOver = false;

  constructor(
    hostList: HostList,
    aim: FaultsAtMarks,
    limits: NemesisLimits,
    observers: Observers<F>,
    random: Random,
  ) {
    this.#hostList = hostList;
    this.#aim = aim;
    this.#limits = limits;
    this.#observers = observers;
    this.#random = random;
  }

  /** Must be called before the world runs. */
  begin(world: World<M, D, F>, plan: readonly Fault[]): void {
    this.#world = world;
    for (const fault of plan) world.later(fault.atMs * 1000, () => this.#strike(fault));
  }

  marked(name: string, count: number, host: number, peer: number | undefined): void {
    const world = this.#world;
    if (this.#isOver || world === undefined) return;
    const nowMs = world.nowUs / 1000;
    for (const fault of this.#aim.at(name, count, host, peer, nowMs, this.#hostList)) {
      if (fault.atMs <= nowMs) this.#strike(fault);
      else world.later(Math.round(fault.atMs * 1000), () => this.#strike(fault));
    }
  }

  heal(): void {
    this.#isOver = true;
    this.#active.clear();
    this.#observers.trace(this.#worldOf().nowUs, '-', 'heal', 'all faults end');
    this.#worldOf().heal();
  }

  /** The only fault after the others have ended. */
  strikeLast(fault: Fault): void {
    this.#isOver = false;
    this.#strike(fault);
    this.#isOver = true;
  }

  #worldOf(): World<M, D, F> {
    assert(this.#world !== undefined, 'the nemesis has no world yet');
    return this.#world;
  }

  #strike(fault: Fault): void {
    const { chosen, maxActive } = this.#limits;
    if (this.#isOver || (chosen === undefined ? this.#active.size >= maxActive : !chosen.has(fault.id)))
      return;
    if (!isLinkFault(fault) && !this.#mayStrike(fault)) return;
    const world = this.#worldOf();
    this.begun.push(fault);
    this.#observers.count(`fault/${fault.kind}`);
    if (this.#observers.traces('fault')) {
      this.#observers.trace(
        world.nowUs,
        '-',
        'fault',
        `${fault.id}: ${describeFault(fault, this.#hostList)}`,
      );
    }
    const hosts = isLinkFault(fault) ? [] : fault.hosts.map((index) => world.hosts[index]);
    const active = { fault, lives: hosts.map(({ lifeNumber }) => lifeNumber) };
    this.#active.add(active);
    if (isLinkFault(fault)) world.network.begin(fault.kind, fault.links);
    else for (const host of hosts) this.#strikeHost(world, fault, host);
    world.later(world.nowUs + fault.durationMs * 1000, () => this.#end(active));
  }

  #mayStrike({ kind, hosts }: HostFaultEvent): boolean {
    const { nodes } = this.#hostList;
    if (hosts.some((host) => host >= nodes) && !concernsClients(kind, this.#hostList)) return false;
    if (kind === 'wipe' || kind === 'flip') return this.#lostDisks < this.#limits.maxLostDisks;
    if (kind === 'pause' || kind === 'suspend' || kind === 'hang')
      return hosts.every((host) => this.#worldOf().hosts[host].isUp);
    return true;
  }

  #strikeHost(world: World<M, D, F>, fault: HostFaultEvent, host: SimHost<M, D, F>): void {
    switch (fault.kind) {
      case 'wipe':
      case 'flip':
        this.#lostDisks++;
        host.downs++;
        world.crash(host);
        if (fault.kind === 'wipe') host.hasLostDisk = true;
        else host.disk.flip();
        break;
      case 'crash':
      case 'restart-many':
        host.downs++;
        world.crash(host);
        break;
      case 'term':
        world.terminate(host);
        break;
      case 'pause':
      case 'suspend':
        world.stop(host, fault.kind === 'suspend');
        break;
      case 'late':
        host.lates++;
        break;
      case 'hang':
        world.hang(host, true);
        break;
      case 'jump':
        host.clocks.jump(world.nowUs, fault.byMs);
        break;
      case 'rate':
        host.clocks.changeRates(world.nowUs);
        break;
      case 'disk-slow':
        host.disk.slow(1);
        break;
      case 'disk-full':
        host.disk.full(1);
        break;
      case 'disk-error':
        host.disk.error();
        break;
    }
  }

  #end(active: Active): void {
    if (!this.#active.delete(active)) return;
    const world = this.#worldOf();
    const { fault, lives } = active;
    if (this.#observers.traces('fault')) {
      this.#observers.trace(world.nowUs, '-', 'fault', `${fault.id}: ${fault.kind} is over`);
    }
    if (isLinkFault(fault)) {
      world.network.end(fault.kind, fault.links);
      if (fault.kind === 'clog') world.release(fault.links);
      return;
    }
    for (const [at, index] of fault.hosts.entries())
      this.#endHost(world, fault, world.hosts[index], lives[at]);
  }

  #endHost(world: World<M, D, F>, fault: HostFaultEvent, host: SimHost<M, D, F>, life: number): void {
    switch (fault.kind) {
      case 'wipe':
      case 'flip':
      case 'crash':
        host.downs--;
        world.startAt(host, world.nowUs);
        break;
      case 'restart-many': {
        const spreadMs = Math.min(fault.durationMs, MAX_RESTART_SPREAD_MS);
        host.downs--;
        world.startAt(host, world.nowUs + this.#random.below(spreadMs * 1000 + 1));
        break;
      }
      case 'term':
        if (host.lifeNumber === life) world.crash(host);
        world.startAt(host, world.nowUs);
        break;
      case 'pause':
      case 'suspend':
        if (host.isUp && host.lifeNumber === life) world.resume(host);
        break;
      case 'late':
        host.lates--;
        break;
      case 'hang':
        if (host.isUp && host.lifeNumber === life) world.hang(host, false);
        break;
      case 'disk-slow':
        host.disk.slow(-1);
        break;
      case 'disk-full':
        host.disk.full(-1);
        break;
      // These have no end.
      case 'jump':
      case 'rate':
      case 'disk-error':
        break;
    }
  }
}

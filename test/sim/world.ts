/**
 * The simulated world: hosts that run a program, with disks, clocks and a network, on virtual time.
 *
 *   next event ──> tick | message | end of a write | fault ──> a step of one host ──> effects ──> more events
 *
 * - One thread and one order of events. All randomness comes from the seed, so the same seed and options give the
 *   same run.
 * - Time passes only between events.
 * - A host sees the world only through its inputs and clocks.
 */
import { assert } from '#layers/base';
import { type NodeId, newIncarnation } from '#layers/topology';
import type { Moment } from './checker.js';
import { SimClocks } from './clocks.js';
import { deepFreeze } from './deep-freeze.js';
import { SimDisk } from './disk.js';
import { EventHeap } from './event-heap.js';
import { type HeldInput, SimHost } from './host.js';
import { DELIVER, MessageDelivery, type Packet } from './message-delivery.js';
import { Network } from './network.js';
import type { Observers } from './observers.js';
import type { Effects, Program } from './program.js';
import { chance, mixed, stream } from './random-streams.js';
import type { Settings } from './settings.js';
import { type Observation, Supervisors } from './supervisors.js';
import { describeData } from './trace.js';

const TICK = 1;
const PERSIST = 3;
const START = 4;
/** The payload is a function to call. */
const LATER = 5;

const TICK_JITTER_US = 2000;
/** For a stopped host; more are lost. */
const MAX_HELD = 20_000;

export interface WorldOptions {
  readonly seed: number;
  readonly settings: Settings;
  readonly tickMs: number;
  readonly isStrict: boolean;
}

export interface WorldEvents {
  /** A program made a mark, at which a fault may be aimed. */
  marked(name: string, count: number, host: number, peer: number | undefined): void;
}

export class World<M, D, F> {
  readonly hosts: readonly SimHost<M, D, F>[];
  readonly network: Network;
  nowUs = 0;
  events = 0;
  /** A hash of all events so far. */
  fingerprint = 0;

  readonly #program: Program<M, D, F>;
  readonly #observers: Observers<F>;
  readonly #options: WorldOptions;
  readonly #listener: WorldEvents;
  readonly #heap = new EventHeap();
  readonly #random;
  readonly #delivery: MessageDelivery<M, F>;
  readonly #supervisors: Supervisors;
  #lives = 0;
  #isHealed = false;

  constructor(
    program: Program<M, D, F>,
    names: { readonly nodes: readonly NodeId[]; readonly clients: readonly NodeId[] },
    observers: Observers<F>,
    listener: WorldEvents,
    options: WorldOptions,
  ) {
    const { seed, settings } = options;
    this.#program = program;
    this.#observers = observers;
    this.#listener = listener;
    this.#options = options;
    this.#random = stream(seed, 'world');
    this.#supervisors = new Supervisors(stream(seed, 'supervisors'), settings.noticePermille);
    const all = [...names.nodes, ...names.clients];
    this.network = new Network(stream(seed, 'network'), all.length, settings);
    this.#delivery = new MessageDelivery(all.length, this.network, this.#heap, observers, options.isStrict);
    this.hosts = all.map((name, index) => {
      const parts = {
        clocks: new SimClocks(stream(seed, `clocks ${name}`), settings.driftPermille / 1000),
        disk: new SimDisk<D>(stream(seed, `disk ${name}`), settings.diskUs),
        random: stream(seed, `program ${name}`),
      };
      this.#delivery.register(name, index);
      this.#delivery.register(`@${name}`, index);
      return new SimHost(index, name, index >= names.nodes.length, parts, (host) => this.#effectsOf(host));
    });
  }

  /** Or until an exception. */
  runUntil(untilUs: number): void {
    const heap = this.#heap;
    while (heap.pop()) {
      if (heap.timeUs > untilUs) {
        heap.push(heap.timeUs, heap.kind, heap.host, heap.first, heap.second, heap.payload);
        break;
      }
      this.nowUs = heap.timeUs;
      this.events++;
      this.fingerprint = mixed(this.fingerprint ^ (heap.kind + (heap.host << 3)), heap.timeUs);
      this.#happen(heap.kind, this.hosts[heap.host], heap.first, heap.second, heap.payload);
    }
    this.nowUs = untilUs;
  }

  /** For the nemesis. */
  later(atUs: number, call: () => void): void {
    this.#heap.push(Math.max(atUs, this.nowUs), LATER, 0, 0, 0, call);
  }

  /** Unless a fault keeps the host down. */
  startAt(host: SimHost<M, D, F>, atUs: number): void {
    this.#heap.push(atUs, START, host.index, 0, 0, undefined);
  }

  /** Also in the middle of a step. */
  crash(host: SimHost<M, D, F>): void {
    this.#endLife(host, 'crash');
  }

  /** SIGTERM. */
  terminate(host: SimHost<M, D, F>): void {
    host.isLeaving = host.isUp;
    this.#tell(host, { kind: 'leave' });
  }

  /** The main thread hangs, or recovers when no fault lasts any more. */
  hang(host: SimHost<M, D, F>, isHung: boolean): void {
    host.hangs += isHung ? 1 : -1;
    if (isHung && host.hangs === 1) this.#tell(host, { kind: 'hang' });
    if (!isHung && host.hangs === 0) this.#tell(host, { kind: 'go-on' });
  }

  /** After the current step. */
  #tell(host: SimHost<M, D, F>, input: HeldInput<M>): void {
    const { lifeNumber } = host;
    this.later(this.nowUs, () => {
      if (!host.isUp || host.lifeNumber !== lifeNumber) return;
      if (host.stops > 0) host.heldInputs.push(input);
      else this.#take(host, input);
    });
  }

  #endLife(host: SimHost<M, D, F>, how: 'crash' | 'exit'): void {
    if (!host.isUp) return;
    const fate = host.disk.crash(this.nowUs);
    if (fate !== 'none') this.#observers.count(`disk/${fate}`);
    this.#observers.trace(this.nowUs, host.id, how, fate === 'none' ? '' : `the write under way was ${fate}`);
    this.#supervise(host, 'exit');
    host.forget();
    host.clocks.resume(this.nowUs);
    this.#observers.crashed(this.#momentOf(host));
  }

  #supervise({ index, name, life }: SimHost<M, D, F>, observation: Observation): void {
    const notices = life?.exitNotices?.() ?? [];
    for (const delayMs of this.#supervisors.noticeDelaysMs(observation))
      for (const { to, message } of notices)
        this.later(this.nowUs + Math.round(delayMs * 1000), () =>
          this.#delivery.send(index, `supervisor-${name}`, to, message, this.nowUs),
        );
  }

  /** Like SIGSTOP, or a suspend of the whole machine. */
  stop(host: SimHost<M, D, F>, isSuspend: boolean): void {
    host.stops++;
    this.#supervise(host, 'silence');
    if (isSuspend) host.clocks.suspend(this.nowUs);
  }

  resume(host: SimHost<M, D, F>): void {
    assert(host.stops > 0, `${host.id} was not stopped`);
    host.stops--;
    if (host.stops > 0) return;
    host.clocks.resume(this.nowUs);
    const sends = host.heldSends;
    host.heldSends = [];
    for (const { to, message } of sends) this.#transmit(host, to, message);
    if (chance(this.#random, 0.5)) this.#heldTick(host);
    const life = host.lifeNumber;
    const inputs = host.heldInputs;
    host.heldInputs = [];
    for (const [at, input] of inputs.entries()) {
      if (!host.isUp || host.lifeNumber !== life) return;
      if (host.stops > 0) {
        host.heldInputs.push(...inputs.slice(at));
        return;
      }
      this.#take(host, input);
    }
    this.#heldTick(host);
  }

  /** Delivers what clogs hold back, unless another one still lasts. */
  release(links: readonly number[]): void {
    this.#delivery.release(this.nowUs, links);
  }

  /** All faults end. Hosts that are down start within a second. */
  heal(): void {
    this.#isHealed = true;
    this.network.heal();
    this.#delivery.release(this.nowUs);
    for (const host of this.hosts) {
      host.lates = 0;
      host.downs = 0;
      host.disk.heal();
      if (host.stops > 0) {
        host.stops = 1;
        this.resume(host);
      }
      if (host.hangs > 0) {
        host.hangs = 1;
        this.hang(host, false);
      }
      if (host.isLeaving) this.crash(host);
      if (!host.isUp) this.startAt(host, this.nowUs + this.#random.below(1_000_000));
    }
  }

  #happen(kind: number, host: SimHost<M, D, F>, first: number, second: number, payload: unknown): void {
    switch (kind) {
      case TICK:
        if (host.lifeNumber === first && host.isUp) this.#tick(host);
        break;
      case DELIVER:
        this.#deliver(host, first, payload as Packet<M>);
        break;
      case PERSIST:
        if (host.lifeNumber === first && host.isUp) this.#persistIsOver(host, second);
        break;
      case START:
        if (!host.isUp && host.downs === 0) this.#start(host);
        break;
      default:
        (payload as () => void)();
    }
  }

  #start(host: SimHost<M, D, F>): void {
    const contents = host.findDisk();
    this.#delivery.register(host.id, host.index);
    host.starts++;
    host.lifeNumber = ++this.#lives;
    host.isUp = true;
    host.clocks.begin(this.nowUs, chance(host.random, 0.5));
    // Hosts derive random numbers from their incarnation. Its level is fixed, so that recorded seeds stay valid, and nodes announce their own.
    const incarnation = `${newIncarnation(host.starts, host.random.uint32()).slice(0, -2)}01`;
    if (contents.kind !== 'damaged' && contents.hasTornWrite) this.#observers.count('disk/torn-seen');
    if (this.#observers.traces('start')) {
      this.#observers.trace(this.nowUs, host.id, 'start', `life ${incarnation}, disk ${contents.kind}`);
    }
    this.#observers.started(this.#momentOf(host));
    const clocks = host.clocks.read(this.nowUs);
    const { id, isClient, random, lifeNumber } = host;
    host.isStepping = true;
    const life = this.#program.start(
      { id, incarnation, isClient, disk: contents, clocks, random },
      host.effects,
    );
    host.isStepping = false;
    if (!host.isUp) return;
    host.life = life;
    const firstTickUs = this.nowUs + this.#random.below(this.#options.tickMs * 1000);
    this.#heap.push(firstTickUs, TICK, host.index, lifeNumber, 0, undefined);
  }

  #tick(host: SimHost<M, D, F>): void {
    if (host.stops > 0) {
      host.isTickHeld = true;
      return;
    }
    if (this.#observers.traces('tick')) this.#observers.trace(this.nowUs, host.id, 'tick');
    const { lifeNumber } = host;
    host.isStepping = true;
    host.life?.tick(host.clocks.read(this.nowUs), host.effects);
    host.isStepping = false;
    if (host.isUp) this.#heap.push(this.#nextTickUs(host), TICK, host.index, lifeNumber, 0, undefined);
  }

  #heldTick(host: SimHost<M, D, F>): void {
    if (!host.isTickHeld || !host.isUp || host.stops > 0) return;
    host.isTickHeld = false;
    this.#tick(host);
  }

  #nextTickUs(host: SimHost<M, D, F>): number {
    const { tickMs, settings } = this.#options;
    const { latePermille, lateMs } = settings;
    let atUs = this.nowUs + tickMs * 1000 + this.#random.below(TICK_JITTER_US);
    const isLate = !this.#isHealed && latePermille > 0 && this.#random.below(1000) < latePermille;
    if (host.lates > 0 || isLate) atUs += this.#random.below(lateMs * 1000);
    return atUs;
  }

  #deliver(host: SimHost<M, D, F>, link: number, packet: Packet<M>): void {
    const isCut = this.#options.settings.cutsInFlight && this.network.has('cut', link);
    if (
      !host.isUp ||
      (host.id !== packet.to && `@${host.name}` !== packet.to) ||
      isCut ||
      host.heldInputs.length >= MAX_HELD
    ) {
      const why = isCut ? 'cut under way' : 'no receiver';
      if (this.#observers.traces('lost')) this.#delivery.trace('lost', packet, why, this.nowUs);
      return;
    }
    const input = { kind: 'message', from: packet.from, message: packet.message } as const;
    if (host.stops > 0) host.heldInputs.push(input);
    else this.#take(host, input);
  }

  #persistIsOver(host: SimHost<M, D, F>, number: number): void {
    const input = { kind: 'persist', number, isKept: host.disk.complete(number) } as const;
    if (host.stops > 0) host.heldInputs.push(input);
    else this.#take(host, input);
  }

  #take(host: SimHost<M, D, F>, input: HeldInput<M>): void {
    const { life, effects } = host;
    assert(life !== undefined, `${host.id} has no life to take an input`);
    const clocks = host.clocks.read(this.nowUs);
    host.isStepping = true;
    if (input.kind === 'message') {
      const { from, message } = input;
      if (this.#observers.traces('receive')) {
        this.#observers.trace(this.nowUs, host.id, 'receive', `from ${from}: ${describeData(message)}`);
      }
      life.receive(from, message, clocks, effects);
    } else if (input.kind === 'persist') {
      this.#observers.trace(this.nowUs, host.id, input.isKept ? 'kept' : 'failed', `persist ${input.number}`);
      // Messages behind a failed write are never sent.
      const due = host.endPersist(input.number);
      if (input.isKept) for (const { to, message } of due) this.#transmit(host, to, message);
      if (input.isKept) life.persisted(input.number, clocks, effects);
      else life.persistFailed(input.number, clocks, effects);
    } else {
      this.#observers.trace(this.nowUs, host.id, input.kind);
      if (input.kind !== 'leave') life.hang?.(input.kind === 'hang', clocks, effects);
      else if (life.leave === undefined) this.crash(host);
      else life.leave(clocks, effects);
    }
    host.isStepping = false;
  }

  #transmit(host: SimHost<M, D, F>, to: NodeId, message: M): void {
    this.#delivery.send(host.index, host.id, to, message, this.nowUs);
  }

  #momentOf(host: SimHost<M, D, F>): Moment {
    return { nowMs: this.nowUs / 1000, node: host.id, life: host.lifeNumber };
  }

  #effectsOf(host: SimHost<M, D, F>): Effects<M, D, F> {
    // False after a crash during the step.
    const goesOn = (): boolean => {
      assert(host.isStepping, `${host.name} acts outside of a step`);
      return host.isUp;
    };
    return {
      send: (to, message) => {
        if (!goesOn()) return;
        if (host.stops > 0) host.heldSends.push({ to, message });
        else this.#transmit(host, to, message);
      },
      persist: (state, number) => {
        if (!goesOn()) return;
        if (this.#options.isStrict) deepFreeze(state);
        if (this.#observers.traces('persist')) {
          this.#observers.trace(this.nowUs, host.id, 'persist', `${number}: ${describeData(state)}`);
        }
        const dueUs = host.disk.begin(state, number, this.nowUs);
        this.#heap.push(dueUs, PERSIST, host.index, host.lifeNumber, number, undefined);
      },
      sendAfterPersist: (number, to, message) => {
        if (!goesOn()) return;
        assert(number > host.confirmedNumber, `${host.id} waits for persist ${number}, which is over`);
        host.laterSends.push({ number, to, message });
      },
      note: (what) => {
        if (goesOn()) this.#observers.trace(this.nowUs, host.id, 'note', what);
      },
      mark: (name, peer) => {
        if (!goesOn()) return;
        const count = this.#observers.mark(name, peer, this.#momentOf(host));
        this.#listener.marked(
          name,
          count,
          host.index,
          peer === undefined ? undefined : this.#delivery.hostOf(peer),
        );
      },
      report: (fact) => {
        if (goesOn()) this.#observers.fact(fact, this.#momentOf(host));
      },
      exit: () => {
        if (goesOn()) this.#endLife(host, 'exit');
      },
    };
  }
}

/**
 * Delivers messages over the network: finds the host with the receiver's id, and loses, delays or duplicates them.
 * Messages to the old id of a host that lost its disk are not delivered.
 */
import { assert } from '#layers/base';
import type { NodeId } from '#layers/topology';
import { deepFreeze } from './deep-freeze.js';
import type { EventHeap } from './event-heap.js';
import type { Network } from './network.js';
import type { Observers } from './observers.js';
import { describeData } from './trace.js';

/** An event: `host` is the receiver, `first` the link, the payload a `Packet`. */
export const DELIVER = 2;
/** Per link, by a clog. */
const MAX_HELD = 20_000;

/** With the ids at the time of sending. */
export interface Packet<M> {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly message: M;
}

export class MessageDelivery<M, F> {
  readonly #hosts: number;
  readonly #network: Network;
  readonly #heap: EventHeap;
  readonly #observers: Observers<F>;
  readonly #isStrict: boolean;
  readonly #hostOfId = new Map<NodeId, number>();
  /** By link. */
  readonly #clogged = new Map<number, Packet<M>[]>();

  constructor(hosts: number, network: Network, heap: EventHeap, observers: Observers<F>, isStrict: boolean) {
    this.#hosts = hosts;
    this.#network = network;
    this.#heap = heap;
    this.#observers = observers;
    this.#isStrict = isStrict;
  }

  /** The host has this id from now on. '@n3' always names the host n3. */
  register(id: NodeId, host: number): void {
    this.#hostOfId.set(id, host);
  }

  /** Undefined if no host ever had it. */
  hostOf(id: NodeId): number | undefined {
    return this.#hostOfId.get(id);
  }

  send(host: number, from: NodeId, to: NodeId, message: M, nowUs: number): void {
    const target = this.#hostOfId.get(to);
    assert(target !== undefined, `${from} sends to ${to}, which never existed`);
    if (this.#isStrict) deepFreeze(message);
    const link = host * this.#hosts + target;
    const packet = { from, to, message };
    if (this.#observers.traces('send')) this.trace('send', packet, '', nowUs);
    if (this.#network.has('cut', link)) {
      if (this.#observers.traces('lost')) this.trace('lost', packet, 'cut', nowUs);
    } else if (this.#network.has('clog', link)) {
      const held = this.#clogged.get(link) ?? [];
      if (held.length < MAX_HELD) held.push(packet);
      this.#clogged.set(link, held);
      if (this.#observers.traces('held')) this.trace('held', packet, 'clog', nowUs);
    } else if (this.#network.loses(link)) {
      if (this.#observers.traces('lost')) this.trace('lost', packet, 'by chance', nowUs);
    } else {
      this.#carry(link, packet, nowUs);
    }
  }

  /** Delivers what clogs hold back, unless another one still lasts. */
  release(nowUs: number, links: Iterable<number> = [...this.#clogged.keys()]): void {
    for (const link of links) {
      const packets = this.#clogged.get(link);
      if (packets === undefined || this.#network.has('clog', link)) continue;
      this.#clogged.delete(link);
      for (const packet of packets) this.#carry(link, packet, nowUs);
    }
  }

  /** Only if the run is traced. */
  trace(what: 'send' | 'lost' | 'held', { from, to, message }: Packet<M>, why: string, nowUs: number): void {
    const head = why === '' ? `to ${to}` : `to ${to}, ${why}`;
    this.#observers.trace(nowUs, from, what, `${head}: ${describeData(message)}`);
  }

  #carry(link: number, packet: Packet<M>, nowUs: number): void {
    const target = link % this.#hosts;
    this.#heap.push(this.#network.arrivalUs(link, nowUs), DELIVER, target, link, 0, packet);
    const twiceUs = this.#network.twiceUs(nowUs);
    if (twiceUs !== undefined) this.#heap.push(twiceUs, DELIVER, target, link, 0, packet);
  }
}

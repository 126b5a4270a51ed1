/**
 * Finds out when every process that holds a lease has received a message of this one. The server passes all messages to all processes in
 * one order, including their own. So when a message comes back to its sender, the sender has seen all requests for a lease before it:
 *
 *   the channel:   A asks for a lease ── the message ── B asks for a lease
 *
 * A must acknowledge the message, or else its lease must end. B receives the message before its lease begins.
 */
import type { Numbered } from './messages.pure.js';

/** It is shorter than the wait of a write, so that a frozen process cannot make the write give up. */
export const LEASE_MS = 300;
/** One clock may be 5 % fast while another is 5 % slow, so a process counts the durations of others this much longer. */
export const CLOCK_MARGIN = 1.11;
/** The others count this long from when they receive the request. */
export const HELD_MS = CLOCK_MARGIN * LEASE_MS;

export interface Delivery {
  readonly message: Numbered;
  /** The sender gives up at this time, unless the message has come back. */
  readonly giveUpMs: number;
  readonly done: (isDelivered: boolean) => void;
}

interface Pending extends Delivery {
  /** Once the message has come back, this has the ends of the leases of those that have not acknowledged it. */
  awaited: Map<string, number> | undefined;
}

/** Stands for the holders whose requests this process may have missed. */
const UNKNOWN = '';

export class Deliveries {
  readonly #holders = new Map<string, number>();
  readonly #pending = new Map<number, Pending>();

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  get holderCount(): number {
    return this.#holders.size;
  }

  add(delivery: Delivery): void {
    this.#pending.set(delivery.message.number, { ...delivery, awaited: undefined });
  }

  /** Returns the messages that have not come back, in their order. */
  unreturned(): Numbered[] {
    return [...this.#pending.values()].flatMap(({ message, awaited }) => (awaited ? [] : message));
  }

  /** Call this when the server has confirmed the subscription. */
  onSubscribed(nowMs: number): void {
    this.onLease(UNKNOWN, nowMs);
  }

  onLease(process: string, nowMs: number): void {
    // Move the holder to the end. Otherwise, one that keeps renewing would stay the oldest, and no other would ever be removed.
    this.#holders.delete(process);
    this.#holders.set(process, nowMs + HELD_MS);
    const [[oldest, untilMs]] = this.#holders;
    if (untilMs <= nowMs) this.#holders.delete(oldest);
  }

  onLeft(process: string, nowMs: number): void {
    this.#holders.delete(process);
    for (const number of this.#pending.keys()) this.onAcknowledged(process, number, nowMs);
  }

  onReturned(number: number, nowMs: number): void {
    const pending = this.#pending.get(number);
    if (pending === undefined || pending.awaited !== undefined) return;
    for (const [process, untilMs] of this.#holders) if (untilMs <= nowMs) this.#holders.delete(process);
    pending.awaited = new Map(this.#holders);
    this.#check(pending, nowMs);
  }

  onAcknowledged(process: string, number: number, nowMs: number): void {
    const pending = this.#pending.get(number);
    if (pending?.awaited?.delete(process)) this.#check(pending, nowMs);
  }

  tick(nowMs: number): void {
    for (const pending of this.#pending.values()) this.#check(pending, nowMs);
  }

  /** Ends all deliveries, because this process is not going to have a channel. */
  giveUp(): void {
    for (const pending of this.#pending.values()) this.#end(pending, false);
  }

  #check(pending: Pending, nowMs: number): void {
    const { awaited, giveUpMs } = pending;
    for (const untilMs of awaited?.values() ?? [giveUpMs]) if (untilMs > nowMs) return;
    this.#end(pending, awaited !== undefined);
  }

  #end({ message, done }: Pending, isDelivered: boolean): void {
    this.#pending.delete(message.number);
    done(isDelivered);
  }
}

/**
 * Tracks calls that have received their reply but still await an acknowledgement. A Nuthatch server sends the
 * acknowledgement later, as a push message. A delete can therefore wait until replicas and near caches have applied it,
 * without delaying the replies to later commands. See `LEASE.ACKS` in docs/reference/protocol.md.
 *
 *   reply    |1 ack 7  :1              The result is held back, and the deadline is raised to at least ACK_MS.
 *   push     >2 ack 7                  The call resolves with that result.
 *   or       >3 ack 7 UNCERTAIN ...    The call is rejected.
 */

import type { TimerWheel } from '../../base/index.js';
import { ShortLivedMap } from '../../base/index.js';
import { type Reply, ReplyWithAttributes } from '../../resp/index.js';
import { type ClientError, ReplyFailure } from '../errors/errors.js';
import { failCall, PendingCall } from './pending-calls.js';

export const ACK = 'ack';
/**
 * The minimum deadline for an acknowledgement, counted from when the command was sent. Before a server acknowledges a
 * command, it waits up to 0.6 s for near caches to confirm the change, and up to 1 s for replicas.
 */
const ACK_MS = 1_000;

class AwaitedAck extends PendingCall {
  readonly #all: AwaitedAcks;
  readonly number: number;
  answer: unknown;
  result: unknown;

  constructor(all: AwaitedAcks, number: number, call: PendingCall) {
    super();
    this.#all = all;
    this.number = number;
    const { command, sentMs, deadlineMs, callOptions, resolve, reject } = call;
    const longerMs = Math.max(deadlineMs, ACK_MS);
    Object.assign(this, { command, sentMs, deadlineMs: longerMs, callOptions, resolve, reject });
  }

  override get missingStep(): string {
    return 'acknowledged';
  }

  /**
   * Called when the acknowledgement times out. The reply may have granted a resource such as a load lease, so this
   * method passes the reply to the `late` handler, which releases the resource.
   */
  override expire(): void {
    const { late } = this.callOptions;
    this.#all.remove(this);
    this.settle();
    late?.take(this.answer);
  }
}

export class AwaitedAcks {
  /** The link's timer wheel. It also tracks the deadlines of the calls that await an acknowledgement. */
  readonly #wheel: TimerWheel<PendingCall>;
  #calls = new ShortLivedMap<number, AwaitedAck>();

  constructor(wheel: TimerWheel<PendingCall>) {
    this.#wheel = wheel;
  }

  get size(): number {
    return this.#calls.size;
  }

  /**
   * Returns a copy of the call if the reply says that an acknowledgement will follow. Pass that copy to `add`. Call
   * this method before the original call is settled, because settling clears the callbacks.
   */
  callOf(reply: Reply<unknown>, call: PendingCall): AwaitedAck | undefined {
    if (!(reply instanceof ReplyWithAttributes)) return undefined;
    const { attributes } = reply;
    const at = attributes.findIndex((name, i) => i % 2 === 0 && name === ACK);
    return at < 0 ? undefined : new AwaitedAck(this, Number(attributes[at + 1]), call);
  }

  add(call: AwaitedAck, answer: unknown, result: unknown): void {
    call.answer = answer;
    call.result = result;
    this.#calls.set(call.number, call);
    this.#wheel.add(call, call.sentMs + call.deadlineMs);
  }

  remove({ number }: AwaitedAck): void {
    this.#calls.delete(number);
  }

  /**
   * Handles an acknowledgement by resolving or rejecting the matching call. If the acknowledgement contains an error,
   * the method returns that error.
   */
  acknowledge([, number, error]: readonly Reply<unknown>[]): ReplyFailure | undefined {
    const call = this.#calls.get(Number(number));
    // The call has already timed out.
    if (call === undefined) return undefined;
    this.remove(call);
    this.#wheel.remove(call);
    const { command, callOptions, resolve, reject, result } = call;
    if (error === undefined) {
      resolve?.(result);
      return undefined;
    }
    const text = String(error);
    const failure = new ReplyFailure(command, text, text.split(' ', 1)[0]);
    failCall(callOptions, resolve, reject, failure);
    return failure;
  }

  /** Rejects all waiting calls when the connection has ended. */
  rejectAll(error: ClientError): void {
    const calls = this.#calls.values();
    this.#calls = new ShortLivedMap();
    for (const { callOptions, resolve, reject } of calls) failCall(callOptions, resolve, reject, error);
  }
}

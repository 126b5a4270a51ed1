/**
 * The queue of calls that are waiting for a reply, oldest first. It is a ring buffer of reused objects.
 *
 * Replies arrive in the order of the calls, so a call that has timed out keeps its slot until its reply arrives. After
 * `shift`, the removed object stays valid until the next `push`.
 */
import { NOT_IN_WHEEL, type WheelItem } from '../../base/index.js';
import type { BulkDecoder } from '../../resp/index.js';
import { skipBulk } from './string-decoders.js';

export type Settle = (value: unknown) => void;

/** Decodes and handles a reply that arrives after its call has timed out, for example to release a load lease. */
export interface LateAnswer {
  readonly decode: BulkDecoder<unknown>;
  readonly take: (reply: unknown) => void;
}

export interface LinkCallOptions {
  readonly deadlineMs?: number | undefined;
  readonly decode?: BulkDecoder<unknown> | undefined;
  /** Converts the complete reply to the call's result. If it throws, the call fails with that error. */
  readonly take?: ((reply: unknown) => unknown) | undefined;
  /** Converts an error to a result. It is called asynchronously, so it may safely make new calls. */
  readonly failed?: ((error: unknown) => unknown) | undefined;
  readonly late?: LateAnswer | undefined;
  /** The kind of push message that serves as the reply, for commands such as SUBSCRIBE. */
  readonly pushKind?: string | undefined;
}

const skipped: LinkCallOptions = Object.freeze({ decode: skipBulk });

export class PendingCall implements WheelItem<PendingCall> {
  wheelSlot = NOT_IN_WHEEL;
  wheelTick = 0;
  wheelPrevious: PendingCall | undefined;
  wheelNext: PendingCall | undefined;

  command = '';
  sentMs = 0;
  deadlineMs = 0;
  bytes = 0;
  callOptions: LinkCallOptions = skipped;
  /**
   * This field keeps its value after `callOptions` has been cleared, so that a late push message is still recognized as
   * the reply.
   */
  pushKind: string | undefined;
  /** `resolve` and `reject` are cleared once the call has been settled. */
  resolve: Settle | undefined;
  reject: Settle | undefined;

  /** The word that completes "GET was not ..." in the error message for a timeout. */
  get missingStep(): string {
    return 'answered';
  }

  settle(): void {
    this.callOptions = skipped;
    this.resolve = undefined;
    this.reject = undefined;
  }

  expire(): void {
    const { late } = this.callOptions;
    this.settle();
    if (late === undefined) return;
    this.callOptions = late;
    this.resolve = ignore;
    this.reject = ignore;
  }
}

const ignore: Settle = () => {};

/**
 * Rejects a call, or passes the error to its `failed` option. `failed` runs in a microtask, so that it sees the link in
 * a consistent state.
 */
export function failCall(
  { failed }: LinkCallOptions,
  resolve?: Settle,
  reject?: Settle,
  error?: unknown,
): void {
  if (failed === undefined) reject?.(error);
  else resolve?.(Promise.reject(error).catch(failed));
}

const FIRST_SLOTS = 64;

export class PendingCalls {
  #slots: PendingCall[] = createCalls(FIRST_SLOTS);
  #first = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): PendingCall | undefined {
    return this.#size === 0 ? undefined : this.#slots[this.#first];
  }

  at(place: number): PendingCall {
    return this.#slots[(this.#first + place) & (this.#slots.length - 1)];
  }

  push(): PendingCall {
    if (this.#size === this.#slots.length) this.#grow();
    return this.at(this.#size++);
  }

  shift(): void {
    this.#first = (this.#first + 1) & (this.#slots.length - 1);
    this.#size--;
  }

  #grow(): void {
    const inOrder = this.#slots.map((_, place) => this.at(place));
    this.#slots = [...inOrder, ...createCalls(inOrder.length)];
    this.#first = 0;
  }
}

function createCalls(count: number): PendingCall[] {
  return Array.from({ length: count }, () => new PendingCall());
}

/**
 * The queue of calls that are waiting for a reply, oldest first. It is a ring buffer of reused objects.
 *
 * Replies arrive in the order of the calls, so a call that has timed out keeps its slot until its reply arrives. An
 * object that `shift` has removed stays valid until the next `push`.
 */
import { NOT_IN_WHEEL, type WheelItem } from '../../base/index.js';
import type { BulkDecoder } from '../../resp/index.js';
import type { Argument } from './command-encoder.js';
import { type QueuedCommand, sizeOf } from './command-queue.js';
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
  /** Decodes the strings of a list inside the reply's list. By default, `decode` does that too. */
  readonly decodeNested?: BulkDecoder<unknown> | undefined;
  /** Converts the complete reply to the call's result. If it throws, the call fails with that error. */
  readonly take?: ((reply: unknown) => unknown) | undefined;
  /** Converts an error to a result. It is called asynchronously, so it may safely make new calls. */
  readonly failed?: ((error: unknown) => unknown) | undefined;
  readonly late?: LateAnswer | undefined;
  /** True if the command may wait until the end of the event loop iteration, to share a write with other commands. */
  readonly canWait?: boolean | undefined;
  /** True for a read, which does not wait for room as long as other commands do (see command-queue.ts). */
  readonly isRead?: boolean | undefined;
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
  /** See `SentCall`. It stays infinite for the wait for an acknowledgement, which is therefore never extended. */
  seenBytes = Number.POSITIVE_INFINITY;
  bytes = 0;
  callOptions: LinkCallOptions = skipped;
  /**
   * A copy of `callOptions.pushKind`. A timeout clears `callOptions`, but the link must still recognize a late push
   * message as the reply to this call.
   */
  pushKind: string | undefined;
  /** `resolve` and `reject` are cleared once the call has been settled. */
  resolve: Settle | undefined;
  reject: Settle | undefined;

  /** The verb for the timeout message, such as "answered" in "GET was not answered". */
  get missingStep(): string {
    return 'answered';
  }

  settle(): void {
    this.callOptions = skipped;
    this.resolve = undefined;
    this.reject = undefined;
  }

  expire(): void {
    // A call that has timed out while it waited for room can time out again once it is in flight.
    if (this.resolve === ignore) return;
    const { late } = this.callOptions;
    this.settle();
    if (late === undefined) return;
    this.callOptions = late;
    this.resolve = ignore;
    this.reject = ignore;
  }
}

const ignore: Settle = () => {};

/** A call that waits for room on its link. */
export class QueuedCall extends PendingCall implements QueuedCommand<QueuedCall> {
  readonly args: readonly Argument[];
  readonly queuedMs: number;
  readonly isRead: boolean;
  /** True if the command is sent with CLIENT REPLY SKIP, so that it gets no reply. */
  isUnanswered = false;
  next: QueuedCall | undefined;

  constructor(args: readonly Argument[], callOptions: LinkCallOptions, queuedMs: number) {
    super();
    this.args = [...args];
    this.command = String(args[0]);
    this.bytes = sizeOf(args);
    this.callOptions = callOptions;
    this.pushKind = callOptions.pushKind;
    this.queuedMs = queuedMs;
    this.isRead = callOptions.isRead === true;
  }
}

/**
 * Rejects a call. If the call has a `failed` callback, the error goes to that callback instead. The callback runs in a
 * microtask, after the link has finished updating its state.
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

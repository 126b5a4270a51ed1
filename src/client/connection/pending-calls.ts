/**
 * Calls without an answer, oldest first, in a ring of reused objects. Answers come in the order of the calls.
 *
 * A call whose deadline has passed keeps its slot until its answer has come. After `shift` the object is valid until
 * the next `push`.
 */
import { NOT_IN_WHEEL, type WheelItem } from '../../base/index.js';
import type { BulkDecoder } from '../../resp/index.js';
import { skipBulk } from './string-decoders.js';

export type Settle = (value: unknown) => void;

export interface LateAnswer {
  readonly decode: BulkDecoder<unknown>;
  readonly take: (reply: unknown) => void;
}

export interface LinkCallOptions {
  readonly deadlineMs?: number | undefined;
  readonly decode?: BulkDecoder<unknown> | undefined;
  /** Converts the whole answer. What it throws becomes the call's error. */
  readonly take?: ((reply: unknown) => unknown) | undefined;
  /** Converts an error to a result. Called later, so it may make new calls. */
  readonly failed?: ((error: unknown) => unknown) | undefined;
  readonly late?: LateAnswer | undefined;
  /** The kind of a push that answers the command. */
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
  /** Outlives the options, so that a late answer is recognized. */
  pushKind: string | undefined;
  /** Undefined once settled. */
  resolve: Settle | undefined;
  reject: Settle | undefined;

  /** For the error after its deadline. */
  get lacks(): string {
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

/** `failed` runs later, so that it never sees a half-closed link. */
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
  #slots: PendingCall[] = makeCalls(FIRST_SLOTS);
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
    this.#slots = [...inOrder, ...makeCalls(inOrder.length)];
    this.#first = 0;
  }
}

function makeCalls(count: number): PendingCall[] {
  return Array.from({ length: count }, () => new PendingCall());
}

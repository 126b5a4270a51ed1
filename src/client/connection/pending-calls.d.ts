/**
 * The queue of calls that are waiting for a reply, oldest first. It is a ring buffer of reused objects.
 *
 * Replies arrive in the order of the calls, so a call that has timed out keeps its slot until its reply arrives. An
 * object that `shift` has removed stays valid until the next `push`.
 */
import { type WheelItem } from '../../base/index.js';
import type { BulkDecoder } from '../../resp/index.js';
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
export declare class PendingCall implements WheelItem<PendingCall> {
    wheelSlot: number;
    wheelTick: number;
    wheelPrevious: PendingCall | undefined;
    wheelNext: PendingCall | undefined;
    command: string;
    sentMs: number;
    deadlineMs: number;
    bytes: number;
    callOptions: LinkCallOptions;
    /**
     * A copy of `callOptions.pushKind`. A timeout clears `callOptions`, but the link must still recognize a late push
     * message as the reply to this call.
     */
    pushKind: string | undefined;
    /** `resolve` and `reject` are cleared once the call has been settled. */
    resolve: Settle | undefined;
    reject: Settle | undefined;
    /** The verb for the timeout message, such as "answered" in "GET was not answered". */
    get missingStep(): string;
    settle(): void;
    expire(): void;
}
/**
 * Rejects a call. If the call has a `failed` callback, the error goes to that callback instead. The callback runs in a
 * microtask, after the link has finished updating its state.
 */
export declare function failCall({ failed }: LinkCallOptions, resolve?: Settle, reject?: Settle, error?: unknown): void;
export declare class PendingCalls {
    #private;
    get size(): number;
    get first(): PendingCall | undefined;
    at(place: number): PendingCall;
    push(): PendingCall;
    shift(): void;
}

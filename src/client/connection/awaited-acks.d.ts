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
import { type Reply } from '../../resp/index.js';
import { type ClientError, ReplyFailure } from '../errors.js';
import { PendingCall } from './pending-calls.js';
export declare const ACK = "ack";
declare class AwaitedAck extends PendingCall {
    #private;
    readonly number: number;
    answer: unknown;
    result: unknown;
    constructor(all: AwaitedAcks, number: number, call: PendingCall);
    get missingStep(): string;
    /**
     * Called when the acknowledgement times out. The reply may have granted a resource such as a load lease, so this
     * method passes the reply to the `late` handler, which releases the resource.
     */
    expire(): void;
}
export declare class AwaitedAcks {
    #private;
    constructor(wheel: TimerWheel<PendingCall>);
    get size(): number;
    /**
     * Returns a copy of the call if the reply says that an acknowledgement will follow. Pass that copy to `add`. Call
     * this method before the original call is settled, because settling clears the callbacks.
     */
    callOf(reply: Reply<unknown>, call: PendingCall): AwaitedAck | undefined;
    add(call: AwaitedAck, answer: unknown, result: unknown): void;
    remove({ number }: AwaitedAck): void;
    /**
     * Handles an acknowledgement by resolving or rejecting the matching call. If the acknowledgement contains an error,
     * the method returns that error.
     */
    acknowledge([, number, error]: readonly Reply<unknown>[]): ReplyFailure | undefined;
    /** Rejects all waiting calls when the connection has ended. */
    rejectAll(error: ClientError): void;
}
export {};

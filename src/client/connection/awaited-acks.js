import { ReplyWithAttributes } from '../../resp/index.js';
import { ReplyFailure } from '../errors.js';
import { failCall, PendingCall } from './pending-calls.js';
export const ACK = 'ack';
/**
 * The minimum deadline for an acknowledgement, counted from when the command was sent. Before a server acknowledges a
 * command, it waits up to 0.6 s for near caches to confirm the change, and up to 1 s for replicas.
 */
const ACK_MS = 1_000;
class AwaitedAck extends PendingCall {
    #all;
    number;
    answer;
    result;
    constructor(all, number, call) {
        super();
        this.#all = all;
        this.number = number;
        const { command, sentMs, deadlineMs, callOptions, resolve, reject } = call;
        const longerMs = Math.max(deadlineMs, ACK_MS);
        Object.assign(this, { command, sentMs, deadlineMs: longerMs, callOptions, resolve, reject });
    }
    get missingStep() {
        return 'acknowledged';
    }
    /**
     * Called when the acknowledgement times out. The reply may have granted a resource such as a load lease, so this
     * method passes the reply to the `late` handler, which releases the resource.
     */
    expire() {
        const { late } = this.callOptions;
        this.#all.remove(this);
        this.settle();
        late?.take(this.answer);
    }
}
export class AwaitedAcks {
    /** The link's timer wheel. It also tracks the deadlines of the calls that await an acknowledgement. */
    #wheel;
    #calls = new Map();
    constructor(wheel) {
        this.#wheel = wheel;
    }
    get size() {
        return this.#calls.size;
    }
    /**
     * Returns a copy of the call if the reply says that an acknowledgement will follow. Pass that copy to `add`. Call
     * this method before the original call is settled, because settling clears the callbacks.
     */
    callOf(reply, call) {
        if (!(reply instanceof ReplyWithAttributes))
            return undefined;
        const { attributes } = reply;
        const at = attributes.findIndex((name, i) => i % 2 === 0 && name === ACK);
        return at < 0 ? undefined : new AwaitedAck(this, Number(attributes[at + 1]), call);
    }
    add(call, answer, result) {
        call.answer = answer;
        call.result = result;
        this.#calls.set(call.number, call);
        this.#wheel.add(call, call.sentMs + call.deadlineMs);
    }
    remove({ number }) {
        this.#calls.delete(number);
    }
    /**
     * Handles an acknowledgement by resolving or rejecting the matching call. If the acknowledgement contains an error,
     * the method returns that error.
     */
    acknowledge([, number, error]) {
        const call = this.#calls.get(Number(number));
        // The call has already timed out.
        if (call === undefined)
            return undefined;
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
    rejectAll(error) {
        const calls = [...this.#calls.values()];
        this.#calls.clear();
        for (const { callOptions, resolve, reject } of calls)
            failCall(callOptions, resolve, reject, error);
    }
}
//# sourceMappingURL=awaited-acks.js.map
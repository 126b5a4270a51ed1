/**
 * The queue of calls that are waiting for a reply, oldest first. It is a ring buffer of reused objects.
 *
 * Replies arrive in the order of the calls, so a call that has timed out keeps its slot until its reply arrives. An
 * object that `shift` has removed stays valid until the next `push`.
 */
import { NOT_IN_WHEEL } from '../../base/index.js';
import { skipBulk } from './string-decoders.js';
const skipped = Object.freeze({ decode: skipBulk });
export class PendingCall {
    wheelSlot = NOT_IN_WHEEL;
    wheelTick = 0;
    wheelPrevious;
    wheelNext;
    command = '';
    sentMs = 0;
    deadlineMs = 0;
    bytes = 0;
    callOptions = skipped;
    /**
     * A copy of `callOptions.pushKind`. A timeout clears `callOptions`, but the link must still recognize a late push
     * message as the reply to this call.
     */
    pushKind;
    /** `resolve` and `reject` are cleared once the call has been settled. */
    resolve;
    reject;
    /** The verb for the timeout message, such as "answered" in "GET was not answered". */
    get missingStep() {
        return 'answered';
    }
    settle() {
        this.callOptions = skipped;
        this.resolve = undefined;
        this.reject = undefined;
    }
    expire() {
        const { late } = this.callOptions;
        this.settle();
        if (late === undefined)
            return;
        this.callOptions = late;
        this.resolve = ignore;
        this.reject = ignore;
    }
}
const ignore = () => { };
/**
 * Rejects a call. If the call has a `failed` callback, the error goes to that callback instead. The callback runs in a
 * microtask, after the link has finished updating its state.
 */
export function failCall({ failed }, resolve, reject, error) {
    if (failed === undefined)
        reject?.(error);
    else
        resolve?.(Promise.reject(error).catch(failed));
}
const FIRST_SLOTS = 64;
export class PendingCalls {
    #slots = createCalls(FIRST_SLOTS);
    #first = 0;
    #size = 0;
    get size() {
        return this.#size;
    }
    get first() {
        return this.#size === 0 ? undefined : this.#slots[this.#first];
    }
    at(place) {
        return this.#slots[(this.#first + place) & (this.#slots.length - 1)];
    }
    push() {
        if (this.#size === this.#slots.length)
            this.#grow();
        return this.at(this.#size++);
    }
    shift() {
        this.#first = (this.#first + 1) & (this.#slots.length - 1);
        this.#size--;
    }
    #grow() {
        const inOrder = this.#slots.map((_, place) => this.at(place));
        this.#slots = [...inOrder, ...createCalls(inOrder.length)];
        this.#first = 0;
    }
}
function createCalls(count) {
    return Array.from({ length: count }, () => new PendingCall());
}
//# sourceMappingURL=pending-calls.js.map
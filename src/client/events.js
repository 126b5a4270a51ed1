/**
 * The events of a cache. Each event is also published on the `diagnostics_channel` named `nuthatch:EVENT`, for tracing.
 * A listener that throws never makes a read fail. Its error is rethrown as an uncaught exception instead.
 */
import diagnostics from 'node:diagnostics_channel';
import { nearestName } from '../base/index.js';
import { realQueueMicrotask } from './time.js';
import { warnOnce } from './warnings.js';
const eventNames = Object.keys({
    cacheError: 0,
    load: 0,
    loadError: 0,
    shed: 0,
    lossyValue: 0,
    hot: 0,
    cooled: 0,
    busyKey: 0,
    refused: 0,
    invalidate: 0,
    invalidationPending: 0,
    invalidationsDone: 0,
    reachable: 0,
    regionReachable: 0,
    invalidationsLost: 0,
});
export class Events {
    #listeners = new Map();
    #channels = new Map();
    /** Called when an event gets its first listener or loses its last one. */
    onListening = () => { };
    on(name, listener) {
        if (!eventNames.includes(name))
            warnOfUnknownEvent(String(name));
        let listeners = this.#listeners.get(name);
        if (listeners === undefined)
            this.#listeners.set(name, (listeners = new Set()));
        if (listeners.size === 0)
            this.onListening(name, true);
        listeners.add(listener);
        return () => this.off(name, listener);
    }
    off(name, listener) {
        const listeners = this.#listeners.get(name);
        if (listeners?.delete(listener) !== true || listeners.size > 0)
            return;
        this.#listeners.delete(name);
        this.onListening(name, false);
    }
    isListened(name) {
        return this.#listeners.has(name) || this.#channel(name).hasSubscribers;
    }
    /** Returns true if a listener or a subscriber of the diagnostics channel received the event. */
    emit(name, event) {
        const channel = this.#channel(name);
        const hasSubscribers = channel.hasSubscribers;
        channel.publish(event);
        const listeners = this.#listeners.get(name);
        if (listeners === undefined)
            return hasSubscribers;
        for (const listener of [...listeners])
            callListener(() => listener(event));
        return true;
    }
    #channel(name) {
        let channel = this.#channels.get(name);
        if (channel === undefined)
            this.#channels.set(name, (channel = diagnostics.channel(`nuthatch:${name}`)));
        return channel;
    }
}
/** Calls the application's code. Its error becomes an uncaught exception, and does not disturb the cache. */
export function callListener(call) {
    try {
        call();
    }
    catch (error) {
        realQueueMicrotask(() => {
            throw error;
        });
    }
}
function warnOfUnknownEvent(name) {
    const nearest = name === 'error' ? 'cacheError' : nearestName(name, eventNames);
    const remedy = nearest === undefined ? `The events are ${eventNames.join(', ')}.` : `Did you mean '${nearest}'?`;
    const message = `A cache has no event '${name}', so this listener will never be called. ${remedy}`;
    warnOnce({ code: 'UNKNOWN_EVENT', kind: name, message });
}
//# sourceMappingURL=events.js.map
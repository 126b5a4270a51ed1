import type { LoadRequest } from './load-request.js';
import type { LoadCaller } from './single-flight.pure.js';

/** A read that waits for a value, perhaps together with others of the same key. */
export interface Caller extends LoadCaller<Caller> {
  readonly request: LoadRequest;
  resolve: (value: unknown) => void;
  reject: (error: unknown) => void;
}

/** Calls `run` before the caller gets its value or error. */
export function whenSettled(caller: Caller, run: () => void): void {
  const { resolve, reject } = caller;
  caller.resolve = (value) => {
    run();
    resolve.call(caller, value);
  };
  caller.reject = (error) => {
    run();
    reject.call(caller, error);
  };
}

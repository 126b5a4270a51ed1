/**
 * An engine whose first calls wait until its servers are known to be reachable or not: startup-wait.ts. Subclasses make
 * their calls in `readNow` and `passNow`, or give them to `started`.
 */

import type { ReadHandler, ReadMode } from '../drivers/engine.js';
import type { TimeSource } from '../time.js';
import { DelegatingEngine, type EngineCall } from './delegating-engine.js';
import { StartupWait } from './startup-wait.js';

export abstract class StartingEngine extends DelegatingEngine {
  protected readonly startup: StartupWait;

  constructor(time: TimeSource) {
    super();
    this.startup = new StartupWait(time);
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    // Without a function for each read.
    if (!this.startup.isOn) return this.readNow(key, mode, deadlineMs, reading);
    return this.started(deadlineMs, () => this.readNow(key, mode, deadlineMs, reading));
  }

  protected pass<T>(key: string, deadlineMs: number, call: EngineCall<T>, token?: string): Promise<T> {
    return this.started(deadlineMs, () => this.passNow(key, deadlineMs, call, token));
  }

  protected started<T>(deadlineMs: number, call: () => Promise<T>): Promise<T> {
    return this.startup.isOn ? this.startup.wait(deadlineMs, call) : call();
  }

  protected abstract readNow<R>(
    key: string,
    mode: ReadMode,
    deadlineMs: number,
    reading: ReadHandler<R>,
  ): Promise<R>;
  protected abstract passNow<T>(
    key: string,
    deadlineMs: number,
    call: EngineCall<T>,
    token?: string,
  ): Promise<T>;
}

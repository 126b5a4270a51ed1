/**
 * Gives back leases that nobody will use: at once if the server answered too late, otherwise after the next connection.
 * Until then, other processes wait for a value.
 */
import { ClientError, ReplyFailure } from '../../errors.js';
import { failScript } from './lua/fail.js';
import type { ScriptCalls } from './script-calls.js';

const DEADLINE_MS = 1_000;
/** Further leases are left to expire. */
const MAX_LEASES = 10_000;

export class UnusedLeases {
  readonly #scripts: ScriptCalls;
  /** To be given back after the next connection: keys by token. */
  readonly #keys = new Map<string, string>();

  constructor(scripts: ScriptCalls) {
    this.#scripts = scripts;
  }

  /** `error`: of the call that asked for the lease; if it `isHeld`, of the call that should have ended it. */
  abandon(key: string, token: string, error: unknown, isHeld = false): void {
    const mayExist = isHeld || (error instanceof ClientError && error.mayHaveRun);
    if (isLate(error)) this.giveBack(key, token);
    else if (mayExist && !(error instanceof ReplyFailure)) this.#remember(key, token);
  }

  giveBack(key: string, token: string): void {
    this.#scripts.run(failScript, key, [token, '', 0], { deadlineMs: DEADLINE_MS }).catch((error) => {
      if (!(error instanceof ReplyFailure) && !isLate(error)) this.#remember(key, token);
    });
  }

  /** `others`: keys by token, of leases that may be left after a failover. */
  connected(others: ReadonlyMap<string, string>): void {
    const leases = [...this.#keys, ...others];
    this.#keys.clear();
    for (const [token, key] of leases) this.giveBack(key, token);
  }

  #remember(key: string, token: string): void {
    if (this.#keys.size < MAX_LEASES) this.#keys.set(token, key);
  }
}

export function isLate(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'DEADLINE';
}

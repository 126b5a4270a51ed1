import type { ExitCode } from '../exit-codes.js';

/** An expected reason why `nuthatch start` or `nuthatch up` cannot start. The message says why, and what to do. */
export class StartError extends Error {
  readonly code: ExitCode;

  constructor(message: string, code: ExitCode) {
    super(message);
    this.code = code;
  }
}

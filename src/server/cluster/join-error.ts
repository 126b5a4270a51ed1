/** The node cannot join its cluster. The message says why, and what to do. */
export class JoinError extends Error {
  static readonly code = 'NUTHATCH_JOIN';
  readonly code = JoinError.code;
  readonly retryable = false;

  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'JoinError';
  }
}

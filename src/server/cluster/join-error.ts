/**
 * The error with which `startNode` rejects when the node cannot start as a member of a cluster, for example because its
 * bus port is in use or its data directory is locked or damaged. The message says why, and what to do.
 */
export class JoinError extends Error {
  /** The `code` of every instance. */
  static readonly code = 'NUTHATCH_JOIN';
  /** A stable code that identifies this error. */
  readonly code = JoinError.code;
  /** Always false, because the cause has to be fixed first. */
  readonly retryable = false;

  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'JoinError';
  }
}

/**
 * `startNode` rejects with this error if the node cannot start as a member of a cluster. For example, the cluster bus
 * port may be in use, or the data directory may be locked or damaged. The message explains the cause and how to fix it.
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

/** The state of a node's surroundings, which only the program that runs the node can know. */
export interface HostReport {
  /** The lines of the log that could not be written, including those that a supervisor has dropped for this node. */
  readonly droppedLogLines: number;
  /** The time at which the last of those lines was dropped, in milliseconds since 1970, or 0. */
  readonly lastLogDropMs: number;
  /** True from a refused reload of the settings until the next successful one. */
  readonly isReloadRefused: boolean;
  /** How often a supervisor has restarted this node after a crash or a hang, since its last clean shutdown. */
  readonly restarts: number;
}

/** The report for a node that runs inside an application. */
export const EMPTY_HOST_REPORT: HostReport = {
  droppedLogLines: 0,
  lastLogDropMs: 0,
  isReloadRefused: false,
  restarts: 0,
};

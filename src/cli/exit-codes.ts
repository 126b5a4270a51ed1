/** The exit codes of the command. Those from 64 on follow sysexits(3). */
export const ExitCode = {
  OK: 0,
  ERROR_REPLY: 1,
  USAGE: 64,
  UNAVAILABLE: 69,
  DEFECT: 70,
  OUTPUT_LOST: 74,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** The meaning of each exit code, as the help and docs/reference/configuration.md show it. */
export const exitCodeMeanings: readonly (readonly [code: string, meaning: string])[] = [
  [String(ExitCode.OK), 'The command succeeded, or the node was stopped by SIGTERM, SIGINT or SHUTDOWN.'],
  [
    String(ExitCode.ERROR_REPLY),
    'The node replied with an error, an invalidation of `nuthatch call` reached only one of several shards, a cluster operation was refused or timed out, or `nuthatch cluster doctor` or `nuthatch postgres setup` found a problem.',
  ],
  [String(ExitCode.USAGE), 'The command line, an environment variable or the configuration file is invalid.'],
  [
    String(ExitCode.UNAVAILABLE),
    'The command could not listen on a port or connect to a node or a database, it lost its connection, it got no acknowledgement for an invalidation, it could not use its data directory, or the operating system refused it more memory.',
  ],
  [String(ExitCode.DEFECT), 'Nuthatch has a bug. The log has the details.'],
  [
    String(ExitCode.OUTPUT_LOST),
    'The command succeeded, but its output could not be written. This does not apply to the log of a node.',
  ],
  [
    '128 + n',
    'The shutdown was interrupted by a second signal, where n is the signal number. The node also exits with 143 if the shutdown times out because the disk is not responding.',
  ],
];

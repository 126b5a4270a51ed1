/**
 * Connection options with which a server that waits for the CPU is not taken for a dead one. A long `deadline` alone does not
 * prevent that. The nodes of `startTestCluster` also pause whenever a test blocks their process.
 */
export const PATIENT = { connectDeadlineMs: 10_000, maxSilenceMs: 10_000 } as const;

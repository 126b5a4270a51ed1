/** The mutants that the torture test can run. The names of those for cached queries begin with `queries.`. */
import { mutants as ofFollowing } from '#src/postgres/mutants.testkit.js';
import { queryMutants } from '#src/postgres/queries/mutants.testkit.js';

export type MutantName = keyof typeof ofFollowing | `queries.${keyof typeof queryMutants}`;

export const mutants = {
  ...ofFollowing,
  ...Object.fromEntries(Object.entries(queryMutants).map(([name, mutant]) => [`queries.${name}`, mutant])),
} as Record<MutantName, () => unknown>;

/** The mutants that the torture test can run. The names of those for cached queries begin with `queries.` or `channel.`. */
import { override } from '#src/client/mutant.testkit.js';
import { Channel } from '#src/postgres/channel/channel.js';
import { mutants as ofFollowing } from '#src/postgres/mutants.testkit.js';
import { channelMutants, queryMutants } from '#src/postgres/queries/mutants.testkit.js';

const ofChannel = {
  ...channelMutants,
  /** The reader deletes the tags in the cache, but the processes keep those results in their memory. */
  publishesNoTags: override(
    Channel,
    'invalidate',
    (original) =>
      function (this: Channel, tags) {
        if (tags === undefined) original.call(this, tags);
      },
  ),
};

export type MutantName =
  | keyof typeof ofFollowing
  | `queries.${keyof typeof queryMutants}`
  | `channel.${keyof typeof ofChannel}`;

const prefixed = (prefix: string, some: object) =>
  Object.fromEntries(Object.entries(some).map(([name, mutant]) => [`${prefix}.${name}`, mutant]));

export const mutants = {
  ...ofFollowing,
  ...prefixed('queries', queryMutants),
  ...prefixed('channel', ofChannel),
} as Record<MutantName, () => unknown>;

/** Finds the followers on the servers, and reads their summaries, for `nuthatch postgres status` and `nuthatch explain`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { listed } from '../../admin/text/wording.js';
import { scanKeys } from '../../client/command-api.js';
import type { Cache } from '../../client/index.js';
import { isDenied } from '../../engines/index.js';
import {
  type ReadRecord,
  readStatus,
  recordIn,
  SummaryReader,
} from '../../postgres/summary/summary-reader.js';
import type { FollowerStatus } from '../../postgres/summary/totals.pure.js';
import type { CacheTarget } from '../caches/cache-target.js';
import { Caches } from '../caches/open-caches.js';

export const NO_FOLLOWER =
  'No key of nuthatch/postgres was found among those that this user can see. Check that NUTHATCH_URL or --url is the URL that the application uses, with its database number. An application whose cache is in its own memory cannot be seen.';

/** The key of a reader lapses whenever its event loop is blocked for a moment. */
const SECOND_LOOK_MS = 1_000;

export interface Search {
  readonly followers: readonly FollowerStatus[];
  /** Says what the search could not see, or has left out. */
  readonly notes: readonly string[];
}

/** Searches for the followers under the prefix of `target`. The connections stay open until `use` has finished. */
export async function searchFollowers<T>(
  target: CacheTarget,
  use: (search: Search, readRecord: ReadRecord) => T | Promise<T>,
): Promise<T> {
  const caches = new Caches({ ...target, prefix: '' });
  try {
    const servers = await caches.connect();
    // Among independent servers, any one may have a key.
    const readRecord: ReadRecord = async (name) =>
      recordIn((await Promise.all(servers.map((server) => server.peek(name)))).find(Boolean)?.value);
    return await use(await search(servers, readRecord, target), readRecord);
  } finally {
    await caches.close();
  }
}

async function search(
  servers: readonly Cache[],
  readRecord: ReadRecord,
  { prefix, timeoutMs }: CacheTarget,
): Promise<Search> {
  const reader = new SummaryReader();
  const others = new SummaryReader();
  const notes: string[] = [];
  const onKey = (name: string): void => (name.startsWith(prefix) ? reader : others).noteKey(name);
  try {
    await Promise.all(servers.map((server) => scanKeys(server, ':pg1-', timeoutMs, onKey)));
  } catch (error) {
    if (!isDenied(error)) throw error;
    onKey(`${prefix}nuthatch:pg1-id`);
    notes.push(
      `This user may not scan the keys, so only '${prefix}nuthatch' was looked at. Pass the prefix of the cache with --prefix.`,
    );
  }
  const denials = new Map<string, string>();
  const read = async (follower: string): Promise<FollowerStatus | []> => {
    try {
      const status = await readStatus(follower, readRecord);
      if (status.hasReader || status.processes.length === 0) return status;
      await sleep(SECOND_LOOK_MS);
      return await readStatus(follower, readRecord);
    } catch (error) {
      if (!isDenied(error)) throw error;
      denials.set(follower, error.reply);
      return [];
    }
  };
  const followers = (await Promise.all(reader.followers.map(read))).flat();
  const [denial] = denials.values();
  if (denial !== undefined)
    notes.push(`This user may not read the keys of ${quoted([...denials.keys()].sort())}. ${denial}`);
  if (others.followers.length > 0)
    notes.push(
      `Outside of this prefix, there are keys of ${quoted(others.followers)}, which may have cached queries.`,
    );
  return { followers, notes };
}

function quoted(followers: readonly string[]): string {
  return listed(followers.map((follower) => `'${follower}'`));
}

/**
 * Finds the values of nuthatch/postgres, so that a command can explain them, or remove them as `followed.delete` does. The application writes
 * the key ROOT + KEY, where ROOT is the prefix of the part that it has passed to `followPostgres`, and is usually empty. On the
 * server, the cache's prefix is followed by one of these:
 *
 *   ROOT NAME:pg1:KEY    ROOT NAME:pg1-aged:MS:KEY    ROOT NAME:pg1-brief:TIME:KEY    ROOT NAME:pg1-RECORD
 *
 * Nothing lists the followers of a cache, so a scan looks for these names. They do not show where ROOT ends and NAME begins.
 * Every possible division is therefore used. A wrong one can only remove a value needlessly.
 *
 * These names and tags are part of the stored format `pg1`, so they cannot change. The commands do not load the
 * follower, which defines them, and test/postgres/postgres-tools.long.test.ts checks that both agree.
 */
import { scanKeys } from '../../client/command-api.js';
import { type Cache, ClientError } from '../../client/index.js';
import { shortLivedTag } from '../../engines/index.js';
import { tableNamesIn } from '../../postgres/catalog/table-names.pure.js';
import { hashOf, UNFOLLOWED } from '../../postgres/catalog/tags.pure.js';

const FORMAT = ':pg1';
const STORED_NAME = /^(.*?[\w-]):pg1(?::|(-(?:aged|brief):\d+:)|-(?:id$|catalog$|mark:))/s;
const FOLLOWER_NAME = /^[\w-]{1,40}$/;
const MAX_NAME_LENGTH = 40;
/** Each follower needs replication slots, so a real cache has far fewer. */
const MAX_FOLLOWERS = 1_000;
/** The tags remove the values of any further ages, which are then only missing from the count. */
const MAX_KEY_SETS = 100;

export interface FollowedKey {
  readonly key: string;
  /** ROOT + NAME. */
  readonly follower: string;
  /** What follows `pg1` in the key: `:`, `-aged:MS:` or `-brief:TIME:`. */
  readonly set: string;
}

interface Division {
  readonly root: string;
  readonly name: string;
}

export class FollowedValues {
  /** The prefixes of each follower's sets of keys, by ROOT + NAME. */
  readonly #followers = new Map<string, Set<string>>();

  /** @throws {ClientError} If a server cannot be scanned, or the user may not see all keys of the cache. */
  static async find(caches: readonly Cache[], deadlineMs: number): Promise<FollowedValues> {
    const found = new FollowedValues();
    // The scan of a node silently leaves out the keys that the user may not read.
    await Promise.all(caches.map((cache) => cache.peek(`nuthatch${FORMAT}-id`)));
    await Promise.all(caches.map((cache) => scanKeys(cache, FORMAT, deadlineMs, (key) => found.#add(key))));
    return found;
  }

  get followers(): string[] {
    return [...this.#followers.keys()].sort();
  }

  /** Translates keys, or the beginnings of keys. They may be written with or without ROOT. */
  keysFor(given: readonly string[]): string[] {
    return [...new Set(this.placesOf(given).map(({ key }) => key))];
  }

  /** Like `keysFor`, but says to which follower and set each key belongs. */
  placesOf(given: readonly string[]): FollowedKey[] {
    return [...this.#followers].flatMap(([follower, sets]) => {
      const roots = new Set(['', ...divisionsOf(follower).map(({ root }) => root)]);
      const rests = [...roots].flatMap((root) =>
        given.filter((key) => key.startsWith(root)).map((key) => key.slice(root.length)),
      );
      return [...sets].flatMap((set) =>
        rests.map((rest) => ({ key: set + rest, follower, set: set.slice(follower.length + FORMAT.length) })),
      );
    });
  }

  /** Every way in which a follower may have been set up, with the key of its tables' names, and the start of the keys of its records. */
  get divisions(): {
    readonly name: string;
    readonly tagPrefix: string;
    readonly namesKey: string;
    readonly records: string;
  }[] {
    return this.followers.flatMap(divisionsOf).map((division) => ({
      name: division.name,
      tagPrefix: tagPrefixOf(division),
      namesKey: namesKeyOf(division.root + division.name),
      records: `${division.root}${division.name}${FORMAT}-`,
    }));
  }

  /** The tags of all brief values and of all values with `maxAge`. They also reach loads that have not stored a key yet. */
  get tags(): string[] {
    const tags = this.divisions.flatMap(({ name, tagPrefix }) => [
      tagPrefix + UNFOLLOWED,
      `nuthatch-aged:${name}`,
    ]);
    return [...new Set(tags)].map(shortLivedTag);
  }

  #add(key: string): void {
    const [, follower, suffix] = STORED_NAME.exec(key) ?? [];
    if (follower === undefined) return;
    const sets = this.#followers.get(follower) ?? new Set([`${follower}${FORMAT}:`]);
    if (suffix !== undefined && sets.size < MAX_KEY_SETS) sets.add(follower + FORMAT + suffix);
    this.#followers.set(follower, sets);
    if (this.#followers.size > MAX_FOLLOWERS)
      throw new ClientError('TOO_LARGE', `The keys seem to belong to more than ${MAX_FOLLOWERS} followers.`);
  }
}

/** Returns the tags that the cache may know for these tags of tags.pure.ts. */
export function tagsOfFollower(follower: string, tags: readonly string[]): string[] {
  const prefixes = divisionsOf(follower).map(tagPrefixOf);
  return prefixes.flatMap((prefix) => tags.map((tag) => shortLivedTag(prefix + tag)));
}

/** Returns the tables of a follower by their OIDs, or none if the cache lacks their names. The caches must return values as bytes. */
export async function tablesOf(follower: string, caches: readonly Cache[]): Promise<Map<number, string>> {
  const records = await Promise.all(caches.map((cache) => cache.peek<Uint8Array>(namesKeyOf(follower))));
  return tableNamesIn(records.map((record) => Buffer.from(record?.value ?? []).toString('latin1')).join());
}

function namesKeyOf(follower: string): string {
  return `${follower}${FORMAT}-tables`;
}

function tagPrefixOf({ root, name }: Division): string {
  return `${name}${root === '' ? '' : hashOf(root)}:`;
}

function divisionsOf(follower: string): Division[] {
  return Array.from({ length: Math.min(follower.length, MAX_NAME_LENGTH) }, (_, at) => ({
    root: follower.slice(0, -at - 1),
    name: follower.slice(-at - 1),
  })).filter(({ name }) => FOLLOWER_NAME.test(name));
}

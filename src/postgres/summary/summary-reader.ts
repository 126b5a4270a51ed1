/**
 * Finds the followers of a server or a cluster, and reads the summaries of their processes. The caller sends the commands.
 *
 * No key can list the followers, because an application may only write under its own prefix. A scan therefore looks for any key
 * of nuthatch/postgres. Where those are a noticeable share of all keys, its first page has one. A follower is remembered once it has
 * been seen, and from then on `read` needs two commands for it, and one for each process.
 */
import { keysOf, type ProcessSummary, parseProcesses, parseSummary } from './summary.pure.js';
import { type FollowerStatus, statusOf } from './totals.pure.js';

/** Each follower needs replication slots, so a real cache has fewer. */
const MAX_FOLLOWERS = 100;
const FOLLOWER_KEY = /^(.*?[\w-]):(?:pg1[-:]|sql\d:)/s;
/** Redis has no alternatives in its patterns, so this one matches a little more. */
const PATTERN = '*:[ps][gq][1l][-:12]*';
const PAGE_KEYS = '2000';
/** On Redis and Valkey, each value begins with such lines (see engines/drivers/redis/lua/open-key.ts). */
const HEADERS = /^(?:\0nh1 [^\n]*\n)+/;

/** Resolves to the parsed JSON under a full name, or to undefined. */
export type ReadRecord = (name: string) => Promise<unknown>;

export class SummaryReader {
  readonly #followers = new Set<string>();
  readonly #cursors = new Map<string, string>();

  /** The followers whose keys have been seen. See `keysOf`. */
  get followers(): string[] {
    return [...this.#followers].sort();
  }

  /** Remembers the follower to which a key belongs, if there is one. */
  noteKey(name: string): void {
    const follower = FOLLOWER_KEY.exec(name)?.[1];
    if (follower !== undefined && this.#followers.size < MAX_FOLLOWERS) this.#followers.add(follower);
  }

  /**
   * Scans the next page of a server, or of one primary of a cluster. It resolves to true if that was the last page. The next call
   * then begins again.
   *
   * @param send Sends a `SCAN` command to that server, and resolves to its reply.
   */
  async scanPage(
    server: string,
    send: (command: readonly string[]) => Promise<readonly [cursor: string, names: readonly string[]]>,
  ): Promise<boolean> {
    const command = ['SCAN', this.#cursors.get(server) ?? '0', 'MATCH', PATTERN, 'COUNT', PAGE_KEYS];
    // A server that has been replaced may reject the cursor.
    this.#cursors.delete(server);
    const [cursor, names] = await send(command);
    for (const name of names) this.noteKey(name);
    if (cursor !== '0') this.#cursors.set(server, cursor);
    return cursor === '0';
  }

  /** Resolves to the status of each follower. One without processes has stopped. */
  read(readRecord: ReadRecord): Promise<FollowerStatus[]> {
    return Promise.all(this.followers.map((follower) => readStatus(follower, readRecord)));
  }
}

export async function readStatus(follower: string, readRecord: ReadRecord): Promise<FollowerStatus> {
  const [sign, summaries] = await Promise.all([
    readRecord(keysOf(follower).reader),
    readSummaries(follower, readRecord),
  ]);
  return statusOf(follower, sign !== undefined, summaries);
}

export async function readSummaries(follower: string, readRecord: ReadRecord): Promise<ProcessSummary[]> {
  const keys = keysOf(follower);
  const ids = parseProcesses(await readRecord(keys.processes));
  const summaries = await Promise.all(
    ids.map(async (id) => parseSummary(await readRecord(keys.summary(id)), id)),
  );
  return summaries.filter((summary) => summary !== undefined);
}

/** Turns the reply to a `GET` into the result of a `ReadRecord`. A value that is not JSON becomes null. */
export function recordIn(reply: unknown): unknown {
  if (typeof reply !== 'string' && !(reply instanceof Uint8Array)) return undefined;
  try {
    return JSON.parse(Buffer.from(reply).toString().replace(HEADERS, ''));
  } catch {
    return null;
  }
}

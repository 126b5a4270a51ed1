/**
 * Deletes all keys that start with a prefix, one page of SCAN at a time. A key that exists throughout the scan is
 * always deleted. A key that is created during the scan might not be deleted.
 *
 * The deadline applies to each page, so a scan of any length finishes as long as the server makes progress. If the
 * request for a page receives no reply, it is retried with the same cursor. However, a cursor is valid only in the
 * server process that issued it. If the server has restarted or been replaced in the meantime, the scan fails and the
 * caller starts over.
 */
import { isUint8Array } from '../../base/index.js';
import { bulkBytes, type Reply } from '../../resp/index.js';
import { replyToString } from '../connection/reply-text.js';
import { utf8Text } from '../connection/string-decoders.js';
import { ClientError, isUnanswered } from '../errors/errors.js';
import { isReservedKey } from '../keys/tag-names.pure.js';
import { allOrError } from '../promises/all-or-error.js';
import { leftMs, pause, type TimeSource } from '../time/time-source.js';
import type { CommandSender } from './command-sender.js';
import { Rescans } from './redis/rescans.js';

/** The number of keys that the server examines per page. This takes a fraction of a millisecond. */
export const PAGE_KEYS = 1_000;
/** The maximum deadline for a single command. A longer deadline would delay the detection of a hung server. */
const MAX_CALL_MS = 5_000;
const RETRY_MS = 50;
const START = '0';

export interface PrefixDeletion {
  readonly prefix: string;
  /** The maximum time that the scan may run without making progress. */
  readonly deadlineMs: number;
  readonly time: TimeSource;
  /**
   * Sends the commands that delete the keys of a page. Each returned promise resolves to the number of entries that its
   * command deleted.
   */
  remove(keys: Uint8Array[], deadlineMs: number): Promise<number>[];
}

/** Resolves to the number of deleted entries. With a cluster client, all primaries are scanned in parallel. */
export async function deleteByPrefix(caller: CommandSender, deletion: PrefixDeletion): Promise<number> {
  if (caller.primaries === undefined) return new Scan(caller, deletion).run();
  const callMs = callDeadline(deletion.deadlineMs);
  const scanAll = async (callers: readonly CommandSender[]): Promise<number> => {
    const counts = await allOrError(callers.map((each) => new Scan(each, deletion).run()));
    return counts.reduce((sum, count) => sum + count, 0);
  };
  let primaries = await caller.primaries(deletion.prefix, callMs);
  let rescans: Rescans | undefined;
  let deleted = 0;
  do {
    deleted += await scanAll(primaries.callers);
    if (!(await primaries.haveMoved(callMs))) break;
    rescans ??= new Rescans(primaries.views ?? []);
    primaries = await caller.primaries(deletion.prefix, callMs);
  } while (rescans.needsAnother(primaries.views ?? []));
  return deleted;
}

/** Returns the deadline for one command of a scan. */
export function callDeadline(pageMs: number): number {
  return Math.min(pageMs, MAX_CALL_MS);
}

/** Returns the pattern for MATCH that matches only this string. */
export function escapePattern(text: string): string {
  return text.replace(/[\\*?[\]^-]/g, '\\$&');
}

class Scan {
  readonly #caller: CommandSender;
  readonly #deletion: PrefixDeletion;
  #cursor = START;
  #deleted = 0;
  #endMs = 0;
  /** The run ID of the server process that issued the cursor. It is requested only if there is more than one page. */
  #runId: Promise<string | undefined> | undefined;

  constructor(caller: CommandSender, deletion: PrefixDeletion) {
    this.#caller = caller;
    this.#deletion = deletion;
  }

  async run(): Promise<number> {
    do {
      this.#noteProgress();
      await this.#deletePageWithRetries();
    } while (this.#cursor !== START);
    return this.#deleted;
  }

  async #deletePageWithRetries(): Promise<void> {
    const { time } = this.#deletion;
    /** The most recent failure that could mean that the server has restarted or been replaced. */
    let interruption: unknown;
    for (;;) {
      try {
        if (interruption !== undefined && (await this.#askRunId()) !== (await this.#runId)) break;
        return await this.#deletePage();
      } catch (error) {
        const mayResume = isUnanswered(error) && (await this.#runId) !== undefined;
        if (!mayResume || time.now() >= this.#endMs) throw error;
        interruption = error;
        await pause(time, RETRY_MS, false);
      }
    }
    throw interruption;
  }

  async #deletePage(): Promise<void> {
    const { prefix, remove } = this.#deletion;
    const match = prefix === '' ? [] : ['MATCH', `${escapePattern(prefix)}*`];
    const args = ['SCAN', this.#cursor, ...match, 'COUNT', PAGE_KEYS];
    const page = await this.#caller.call(args, { deadlineMs: this.#callMs, decode: bulkBytes, take: pageOf });
    if (page.cursor !== START) this.#runId ??= this.#askRunId().catch(() => undefined);
    const counted = (count: number): void => {
      this.#deleted += count;
      this.#noteProgress();
    };
    const keys = page.keys.filter((key) => !isReservedKey(key));
    await allOrError(remove(keys, this.#callMs).map((removal) => removal.then(counted)));
    this.#cursor = page.cursor;
  }

  async #askRunId(): Promise<string | undefined> {
    const info = await this.#caller.call(['INFO', 'server'], { deadlineMs: this.#callMs, decode: utf8Text });
    return /^run_id:(\S+)/m.exec(replyToString(info))?.[1];
  }

  #noteProgress(): void {
    this.#endMs = this.#deletion.time.now() + this.#deletion.deadlineMs;
  }

  get #callMs(): number {
    return callDeadline(leftMs(this.#endMs, this.#deletion.time));
  }
}

function pageOf(reply: Reply): { cursor: string; keys: Uint8Array[] } {
  if (Array.isArray(reply) && reply.length === 2) {
    const [cursor, keys] = reply;
    if (isUint8Array(cursor) && Array.isArray(keys)) {
      return { cursor: Buffer.from(cursor).toString('latin1'), keys: keys as Uint8Array[] };
    }
  }
  throw new ClientError('PROTOCOL', 'The reply to SCAN does not consist of a cursor and a list of keys.');
}

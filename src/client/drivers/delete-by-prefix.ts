/**
 * Deletes the keys with a prefix, one page of SCAN after another. Keys that exist during the whole scan are certainly
 * deleted, and newer ones may be.
 *
 * The deadline applies to each page, so a scan of any length finishes as long as the server makes progress. A page that
 * gets no answer is retried from the same cursor. A cursor means nothing to another process, so the scan fails instead if
 * the server has restarted or was replaced meanwhile, and the caller starts again.
 */
import { bulkBytes, type Reply } from '../../resp/index.js';
import { isOverloaded } from '../batch/backpressure.js';
import { replyText } from '../connection/reply-text.js';
import { utf8Text } from '../connection/string-decoders.js';
import { ClientError, isUnanswered } from '../errors.js';
import { allOrError } from '../routing/all-or-error.js';
import { pause, type TimeSource } from '../time.js';
import type { CommandSender } from './command-sender.js';
import { leftMs } from './left-ms.js';

/** A server looks at this many keys at once, in a fraction of a millisecond. */
const PAGE_KEYS = 1_000;
/** A call with a longer deadline would keep the connection from noticing that its server hangs. */
const MAX_CALL_MS = 5_000;
const RETRY_MS = 50;
const OVERLOADED_RETRY_MS = 1;
const START = '0';

export interface PrefixDeletion {
  readonly prefix: string;
  /** How long the scan may go without progress. */
  readonly deadlineMs: number;
  readonly time: TimeSource;
  /** Sends the commands that delete the keys of a page. Each resolves to the number of entries that it deleted. */
  remove(keys: Uint8Array[], deadlineMs: number): Promise<number>[];
}

/** Resolves to the number of deleted entries. Over the client of a cluster, all primaries are scanned in parallel. */
export async function deleteByPrefix(caller: CommandSender, deletion: PrefixDeletion): Promise<number> {
  if (caller.primaries === undefined) return new Scan(caller, deletion).run();
  const callMs = callDeadline(deletion.deadlineMs);
  const scanAll = async (callers: readonly CommandSender[]): Promise<number> => {
    const counts = await allOrError(callers.map((each) => new Scan(each, deletion).run()));
    return counts.reduce((sum, count) => sum + count, 0);
  };
  const primaries = await caller.primaries(deletion.prefix, callMs);
  const deleted = await scanAll(primaries.callers);
  // A key may have moved to a part of another primary that was already scanned. It rarely moves twice.
  if (!(await primaries.haveMoved(callMs))) return deleted;
  return deleted + (await scanAll((await caller.primaries(deletion.prefix, callMs)).callers));
}

/** The deadline for one command of a scan. */
export function callDeadline(pageMs: number): number {
  return Math.min(pageMs, MAX_CALL_MS);
}

class Scan {
  readonly #caller: CommandSender;
  readonly #deletion: PrefixDeletion;
  #cursor = START;
  #deleted = 0;
  #endMs = 0;
  /** The process that the cursor belongs to. It is only asked for if there is more than one page. */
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
    /** The failure after which another server may be answering. */
    let interruption: unknown;
    for (;;) {
      try {
        if (interruption !== undefined && (await this.#askRunId()) !== (await this.#runId)) break;
        return await this.#deletePage();
      } catch (error) {
        const isFull = isOverloaded(error);
        const mayResume = isFull || (isUnanswered(error) && (await this.#runId) !== undefined);
        if (!mayResume || time.now() >= this.#endMs) throw error;
        if (!isFull) interruption = error;
        await pause(time, isFull ? OVERLOADED_RETRY_MS : RETRY_MS, isFull);
      }
    }
    throw interruption;
  }

  async #deletePage(): Promise<void> {
    const { prefix, remove } = this.#deletion;
    const match = prefix === '' ? [] : ['MATCH', `${prefix.replace(/[\\*?[\]^-]/g, '\\$&')}*`];
    const args = ['SCAN', this.#cursor, ...match, 'COUNT', PAGE_KEYS];
    const page = await this.#caller.call(args, { deadlineMs: this.#callMs, decode: bulkBytes, take: pageOf });
    if (page.cursor !== START) this.#runId ??= this.#askRunId().catch(() => undefined);
    const counted = (count: number): void => {
      this.#deleted += count;
      this.#noteProgress();
    };
    await allOrError(remove(page.keys, this.#callMs).map((removal) => removal.then(counted)));
    this.#cursor = page.cursor;
  }

  async #askRunId(): Promise<string | undefined> {
    const info = await this.#caller.call(['INFO', 'server'], { deadlineMs: this.#callMs, decode: utf8Text });
    return /^run_id:(\S+)/m.exec(replyText(info))?.[1];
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
    if (cursor instanceof Uint8Array && Array.isArray(keys)) {
      return { cursor: Buffer.from(cursor).toString('latin1'), keys: keys as Uint8Array[] };
    }
  }
  throw new ClientError('PROTOCOL', 'SCAN was not answered with a cursor and keys');
}

/**
 * Keeps the summary of this process in the cache, and warns if cached queries do not pay. Its timer does not keep the process alive,
 * and it sends nothing to PostgreSQL.
 *
 * The list of processes has no lock. Each process adds itself whenever it is missing, so a lost update is repaired within a few rounds.
 * With each summary, a process also checks one other entry, and removes it if that has no summary.
 */
import type { AdapterApi } from '../../client/adapter-api.js';
import { warnOnce } from '../../engines/index.js';
import { countsIn, type ProcessState, Summarizer, type SummaryServices } from './summarizer.js';
import {
  keysOf,
  MAX_PROCESSES,
  type ProcessSummary,
  parseProcesses,
  RENEW_MS,
  type SummaryKeys,
} from './summary.pure.js';
import { readSummaries } from './summary-reader.js';
import { isLosing, savingOf } from './totals.pure.js';

/** A script that ends sooner leaves nothing. */
const FIRST_ROUND_MS = 1_000;
const ROUND_MS = 2_000;
/** A summary outlasts one failure to renew it. */
const SUMMARY_TTL_MS = 35_000;
/** The list of statements is written at least this often. */
const RENEW_LIST_MS = 60_000;
const LIST_TTL_MS = 150_000;
/** A longer list is written less often, so that it causes no more traffic. */
const PAUSE_MS_PER_STATEMENT = 100;
const PROCESSES_TTL_MS = 86_400_000;
/** The warning needs a loss that lasts this long, so that a start or a migration does not cause it. */
const MAX_LOSING_MS = 1_800_000;

/** What was new in a record when it was last stored. */
interface Stored {
  readonly news: string;
  readonly atMs: number;
}

const NEVER: Stored = { news: '', atMs: Number.NEGATIVE_INFINITY };

export class SummaryWriter {
  readonly #records: AdapterApi['jsonRecords'];
  readonly #follower: string;
  readonly #keys: SummaryKeys;
  readonly #services: SummaryServices;
  readonly #summarizer: Summarizer;
  readonly #state: () => ProcessState;
  #timer: { cancel(): void } | undefined;
  #isClosed = false;
  #hasWritten = false;
  #summary = NEVER;
  #list = NEVER;
  #listPauseMs = 0;
  #losingSinceMs: number | undefined;

  /** @param follower See `keysOf`. */
  constructor(
    records: AdapterApi['jsonRecords'],
    follower: string,
    services: SummaryServices,
    state: () => ProcessState,
  ) {
    this.#records = records;
    this.#follower = follower;
    this.#keys = keysOf(follower);
    this.#services = services;
    this.#summarizer = new Summarizer(services);
    this.#state = state;
    this.#schedule(FIRST_ROUND_MS);
  }

  /** It sends its commands at once, because the cache may be closing too. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer?.cancel();
    const { process: id } = this.#services;
    const names = this.#hasWritten ? [this.#keys.summary(id), this.#keys.statements(id)] : [];
    await Promise.allSettled(names.map((name) => this.#records.remove(name)));
  }

  #schedule(ms: number): void {
    const round = async (): Promise<void> => {
      await this.#storeNews();
      // Processes that have started together must not keep overwriting each other's entries.
      this.#schedule(ROUND_MS * (1 - Math.random() / 4));
    };
    if (!this.#isClosed) this.#timer = this.#services.time.later(() => void round(), ms, false);
  }

  async #storeNews(): Promise<void> {
    const state = this.#state();
    const { role, current, problems } = state.stats;
    // A process that is still starting is not behind, and the summary of a script would say so long after its exit.
    if (!this.#hasWritten && !current && problems.length === 0) return;
    const { statements } = savingOf([countsIn(state.stats)]);
    // If the cache fails, the follower reports that, and a later round tries again.
    await Promise.allSettled([
      this.#storeSummary(state, JSON.stringify([role, current, problems, state.channel, statements])),
      this.#storeList(state, `${statements}`),
    ]);
  }

  async #storeSummary(state: ProcessState, news: string): Promise<void> {
    const { process: id, now } = this.#services;
    const atMs = now();
    if (news === this.#summary.news && atMs - this.#summary.atMs < RENEW_MS) return;
    const summary = this.#summarizer.summaryOf(state);
    await this.#store(this.#keys.summary(id), summary, SUMMARY_TTL_MS);
    // A process that has just added itself looks again in the next round.
    if (await this.#enlist()) this.#summary = { news, atMs };
    await this.#warnOfLoss(summary);
  }

  async #storeList(state: ProcessState, news: string): Promise<void> {
    const { process: id, now } = this.#services;
    const atMs = now();
    if (atMs - this.#list.atMs < (news === this.#list.news ? RENEW_LIST_MS : this.#listPauseMs)) return;
    const list = this.#summarizer.listOf(state);
    this.#list = { news, atMs };
    this.#listPauseMs = Math.min(list.statements.length * PAUSE_MS_PER_STATEMENT, RENEW_LIST_MS);
    if (list.statements.length > 0) await this.#store(this.#keys.statements(id), list, LIST_TTL_MS);
  }

  /** Resolves to true if this process was in the list already. */
  async #enlist(): Promise<boolean> {
    const { process: own } = this.#services;
    const readIds = async (): Promise<string[]> => parseProcesses(await this.#read(this.#keys.processes));
    const ids = await readIds();
    const other = ids[Math.floor(Math.random() * ids.length)] ?? own;
    const isGone = other !== own && (await this.#read(this.#keys.summary(other))) === undefined;
    if (ids.includes(own) && !isGone) return true;
    const kept = (await readIds()).filter((id) => id !== own && !(isGone && id === other));
    await this.#store(this.#keys.processes, { ids: [...kept, own].slice(-MAX_PROCESSES) }, PROCESSES_TTL_MS);
    return false;
  }

  /** The reader sends statements on behalf of all processes, so the loss of one process counts only if their sum is a loss too. */
  async #warnOfLoss(summary: ProcessSummary): Promise<void> {
    const nowMs = this.#services.now();
    this.#losingSinceMs = isLosing([summary]) ? (this.#losingSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.#losingSinceMs ?? nowMs) < MAX_LOSING_MS) return;
    this.#losingSinceMs = nowMs;
    const all = await readSummaries(this.#follower, this.#read);
    if (!isLosing(all)) return;
    const { served, statements, own } = savingOf(all.map(({ recent }) => recent));
    warnOnce({
      code: 'POSTGRES_NO_SAVING',
      message: `Cached queries do not pay. In the last minutes, the cache has served ${served} of ${statements} statements, and has sent ${own} of its own to PostgreSQL. Run nuthatch postgres status to see why.`,
    });
  }

  async #store(name: string, record: object, ttlMs: number): Promise<void> {
    if (this.#isClosed) return;
    this.#hasWritten = true;
    await this.#records.store(name, record, ttlMs);
  }

  readonly #read = async (name: string): Promise<unknown> =>
    this.#isClosed ? undefined : this.#records.read(name);
}

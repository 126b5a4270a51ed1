/**
 * Keeps the summary of this process in the cache. Its timer does not keep the process alive, and it sends nothing to PostgreSQL.
 *
 * The list of processes has no lock. Each process adds itself whenever it is missing, so a lost update is repaired within a few rounds.
 * In each round, a process also checks one other entry, and removes it if its summary is gone.
 */
import type { AdapterApi } from '../../client/adapter-api.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import { type ProcessState, Summarizer } from './summarizer.js';
import { keysOf, MAX_PROCESSES, type ProcessSummary, parseProcesses } from './summary.pure.js';
import { savingOf } from './totals.pure.js';

/** A script that ends sooner leaves nothing. */
const FIRST_ROUND_MS = 1_000;
const ROUND_MS = 2_000;
/** A summary is written this often even if nothing has happened. It outlasts one failure. */
const RENEW_MS = 15_000;
const SUMMARY_TTL_MS = 35_000;
/** The list of statements is written this often, and whenever it has a new statement or reason. */
const RENEW_LIST_MS = 60_000;
const LIST_TTL_MS = 150_000;
const PROCESSES_TTL_MS = 86_400_000;

export class SummaryWriter {
  readonly #records: AdapterApi['jsonRecords'];
  readonly #services: FollowerServices;
  readonly #keys: ReturnType<typeof keysOf>;
  readonly #summarizer: Summarizer;
  readonly #state: () => ProcessState;
  #timer: { cancel(): void } | undefined;
  #isClosed = false;
  #hasWritten = false;
  /** What the summary and the list had when they were last stored. */
  #summary = { news: '', atMs: Number.NEGATIVE_INFINITY };
  #list = { news: '', atMs: Number.NEGATIVE_INFINITY };

  /** @param follower See `keysOf`. */
  constructor(
    records: AdapterApi['jsonRecords'],
    follower: string,
    services: FollowerServices,
    state: () => ProcessState,
  ) {
    this.#records = records;
    this.#services = services;
    this.#keys = keysOf(follower);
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
    // If the cache fails, the follower reports that.
    const next = (): void => this.#schedule(ROUND_MS * (1 - Math.random() / 4));
    if (!this.#isClosed)
      this.#timer = this.#services.time.later(() => this.#round().then(next, next), ms, false);
  }

  async #round(): Promise<void> {
    const { process: id, now } = this.#services;
    const [state, atMs] = [this.#state(), now()];
    const summary = this.#summarizer.summaryOf(state);
    const news = newsIn(summary);
    if (news === this.#summary.news && atMs - this.#summary.atMs < RENEW_MS) return;
    this.#hasWritten = true;
    const [wasListed] = await Promise.all([
      this.#records.store(this.#keys.summary(id), summary, SUMMARY_TTL_MS).then(() => this.#enlist()),
      this.#storeList(state, atMs),
    ]);
    // A process that has just added itself looks again in the next round.
    if (wasListed) this.#summary = { news, atMs };
  }

  async #storeList(state: ProcessState, atMs: number): Promise<void> {
    const news = state.statements.map(({ query, reason }) => query + reason).join();
    if (news === '' || (news === this.#list.news && atMs - this.#list.atMs < RENEW_LIST_MS)) return;
    this.#list = { news, atMs };
    const record = { statements: this.#summarizer.listOf(state) };
    await this.#records.store(this.#keys.statements(this.#services.process), record, LIST_TTL_MS);
  }

  /** Resolves to true if this process was in the list already. */
  async #enlist(): Promise<boolean> {
    const { process: own } = this.#services;
    const read = async (): Promise<string[]> => parseProcesses(await this.#read(this.#keys.processes));
    const ids = await read();
    const other = ids[Math.floor(Math.random() * ids.length)] ?? own;
    const isGone = other !== own && (await this.#read(this.#keys.summary(other))) === undefined;
    if (ids.includes(own) && !isGone) return true;
    const kept = (await read()).filter((id) => id !== own && !(isGone && id === other));
    if (!this.#isClosed)
      await this.#records.store(
        this.#keys.processes,
        { ids: [...kept, own].slice(-MAX_PROCESSES) },
        PROCESSES_TTL_MS,
      );
    return false;
  }

  async #read(name: string): Promise<unknown> {
    return this.#isClosed ? undefined : this.#records.read(name);
  }
}

/** It changes when the application sends a statement, or the state of the process changes. */
function newsIn({ role, current, channel, problems, total }: ProcessSummary): string {
  return JSON.stringify([role, current, channel, problems, savingOf([total]).statements]);
}

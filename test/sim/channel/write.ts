/** A write through a caching pool. It also records which promises apply to its commit, without asking the protocol. */
import { LEASE_MS } from '#src/postgres/channel/deliveries.pure.js';
import { EVERY_TABLE, FLAG_MS } from '#src/postgres/channel/flags.pure.js';
import type { OwnWrite } from '#src/postgres/channel/protocol.pure.js';
import { pick } from '../random-streams.js';
import { type Commit, checkIsCovered } from './checkers.js';
import { DRIFT } from './host.js';
import type { Process } from './process.js';
import { ROWS, tableOf, type World } from './world.js';

const MARK_WAIT_MS = 500;
/** A process needs this long to recover from a fault, because its messages have to come back first. */
const RECOVERY_MS = 50;

export function commit(world: World, row: string, isCovered: boolean): Commit {
  const entry = { tags: [row, tableOf(row)], position: world.log.length, timeMs: world.nowMs, isCovered };
  for (const tag of entry.tags) world.commits.get(tag)?.push(entry);
  world.append(entry);
  return entry;
}

export class Write {
  readonly process: Process;
  flag: OwnWrite | undefined;
  readonly #statementMs: number;
  readonly #startMs: number;
  readonly #row: string;
  readonly #entry: string;
  #sentMs = 0;
  /** When the flag was published, as far as it had come back before the statement was sent. */
  #returnedMs: readonly number[] = [];

  constructor(process: Process, statementMs: number, row: string | undefined) {
    const { world } = process;
    const { random, nowMs } = world;
    this.process = process;
    this.#statementMs = statementMs;
    this.#startMs = nowMs;
    this.#row = row ?? pick(random, world.inUse(ROWS));
    this.#entry = row ?? pick(random, [this.#row, this.#row, tableOf(this.#row), EVERY_TABLE]);
  }

  start(): void {
    const { process } = this;
    const send = (): void => {
      this.#sentMs = process.world.nowMs;
      this.#returnedMs = (this.flag && process.returnedMs.get(this.flag.flag.number)) ?? [];
      process.call(this.#commit.bind(this), this.onEnded.bind(this), this.#statementMs);
    };
    this.flag = process.protocol?.raise([this.#entry], process.nowMs, send);
    if (this.flag === undefined) send();
    else if (this.#sentMs > 0) this.#returnedMs = process.returnedMs.get(this.flag.flag.number) ?? [];
  }

  onEnded(committed: Commit): void {
    const { process, flag } = this;
    const { protocol, world } = process;
    if (flag !== undefined && protocol?.needsMark(flag, process.nowMs) === false) {
      world.counts.unmarked++;
      committed.confirmedMs = world.nowMs;
      protocol.lower(flag);
      return;
    }
    let isConfirmed = false;
    const awaited = new Set(['mark', 'flag']);
    const finish = (step: string): void => {
      if (!awaited.delete(step) || awaited.size > 0) return;
      world.slowestWriteMs = Math.max(world.slowestWriteMs, world.nowMs - this.#startMs);
      if (isConfirmed) committed.confirmedMs = world.nowMs;
      if (this.#isUndisturbed()) committed.flaggedMs = world.nowMs;
    };
    if (flag === undefined) finish('flag');
    else protocol?.end(flag, process.nowMs, () => finish('flag'));
    process.mark(() => {
      isConfirmed = true;
      if (flag !== undefined) protocol?.lower(flag);
      finish('mark');
    });
    process.after(MARK_WAIT_MS, () => finish('mark'));
  }

  /** Returns true if nothing has kept the writer from delivering its flags. */
  #isUndisturbed(): boolean {
    const { protocol, connection, disturbedUntilMs } = this.process;
    const isConnected = protocol?.state === 'open' && connection?.isBroken === false;
    return isConnected && disturbedUntilMs + RECOVERY_MS < this.#startMs;
  }

  /** A recent flag covers the commit if the writer has waited for it, or if all leases from before it have ended. */
  #commit(): Commit {
    const { world, id } = this.process;
    const { nowMs, counts } = world;
    const published = world.publishedMs.get(`${id} ${this.flag?.flag.number}`) ?? [];
    // The latest renewal of a standing flag may have come back without having been acknowledged.
    const awaited = this.#returnedMs.filter((ms) => ms > this.#sentMs - 0.7 * FLAG_MS).slice(0, 1);
    const known = [...awaited, ...published.filter((ms) => ms + LEASE_MS / (1 - DRIFT) < nowMs)];
    const isCovered = known.some((ms) => nowMs < ms + FLAG_MS / (1 + DRIFT));
    counts.commits++;
    if (isCovered) counts.covered++;
    const isExempt = this.#entry === EVERY_TABLE && this.#statementMs > 0;
    if (world.isFaultFree && this.#isUndisturbed() && !isExempt) checkIsCovered(isCovered, world);
    return commit(world, this.#row, isCovered);
  }
}

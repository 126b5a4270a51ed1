/**
 * The waits that must come before an invalidation. Each ensures that a load which starts after the invalidation sees the new
 * rows. Otherwise, that load would store the old rows for their whole lifetime.
 */
import { DoublingPauses } from '../../base/index.js';
import { pause } from '../../engines/index.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import { Snapshot } from '../database/snapshot.pure.js';
import { Delay, OLDER_TRANSACTION, setupError } from '../problems/failures.js';

const MAX_PAUSE_MS = 50;
/** A wait that lasts this long is reported as a problem. */
const REPORT_AFTER_MS = 1_000;

export class Waits {
  /** Once this is true, all waits reject. */
  isAborted = false;
  readonly #services: FollowerServices;

  constructor(services: FollowerServices) {
    this.#services = services;
  }

  /** A commit can be read from the log before queries see it, above all while it waits for a synchronous standby. */
  async untilVisible(xids: readonly number[]): Promise<void> {
    let unseen = xids;
    await this.#until(async () => {
      if (unseen.length === 0) return undefined;
      const snapshot = new Snapshot(await this.#services.database.snapshot());
      unseen = unseen.filter((xid) => !snapshot.sees(xid));
      if (unseen.length === 0) return undefined;
      return `The transaction ${unseen[0]} is in the log, but queries cannot see it yet. Check whether it waits for a synchronous standby.`;
    });
  }

  /** @param lsn The position to wait for. By default, it is the current end of the log. */
  async untilReplayed(lsn?: bigint): Promise<void> {
    const { database } = this.#services;
    if (database.replicas.length === 0) return;
    const wanted = lsn ?? (await database.flushedLsn());
    const untilReplayedBy = (replica: string): Promise<void> =>
      this.#until(async () => {
        const replayed = await database.replayedLsn(replica);
        if (replayed === undefined || (replayed > wanted && (await this.isOfOtherPrimary(replayed))))
          throw setupError(
            `The server ${replica} is not a standby of the primary. Stop the loaders from reading from it, and then remove it from the replicas option.`,
          );
        return replayed < wanted ? `The replica ${replica} is lagging behind the primary.` : undefined;
      });
    await Promise.all(database.replicas.map(untilReplayedBy));
  }

  /** After a switch, a standby may still follow the previous primary. It then seems to lag, or to be ahead of the new one. */
  async isOfOtherPrimary(replayedLsn: bigint): Promise<boolean> {
    return replayedLsn > (await this.#services.database.writtenLsn());
  }

  /** The log may lack changes of the transactions that were running when a slot was created or a table was published. */
  async untilOlderTransactionsEnd(): Promise<void> {
    const transactionId = await this.#services.database.newTransactionId();
    await this.#until(async () => ((await this.haveEnded(transactionId)) ? undefined : OLDER_TRANSACTION));
  }

  async haveEnded(transactionId: bigint): Promise<boolean> {
    return new Snapshot(await this.#services.database.snapshot()).hasPassed(transactionId);
  }

  /** @param obstacle Resolves to the reason for waiting, or to undefined if there is none. */
  async #until(obstacle: () => Promise<string | undefined>): Promise<void> {
    const { problems, time, now } = this.#services;
    const startMs = now();
    const pauses = new DoublingPauses(1, MAX_PAUSE_MS);
    for (;;) {
      const reason = await obstacle();
      if (this.isAborted) throw new Error('This process has given up its replication slot.');
      if (reason === undefined) return;
      if (now() - startMs >= REPORT_AFTER_MS) problems.fail('reader', new Delay(reason));
      await pause(time, pauses.nextMs(), false);
    }
  }
}

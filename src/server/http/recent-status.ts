/** Fetches the reply to CLUSTER STATUS for the metrics, so that they show the same facts that the doctor examines. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterStatus } from '../cluster/serving/cluster-status.js';
import type { CommandNode } from '../dispatch/command-node.js';

/** Each status costs a write to the disk and a question to the cluster thread, so it is reused for this long. */
const REUSE_MS = 1_000;
/** If the cluster thread takes longer than this, a scrape shows the previous status. */
const MAX_WAIT_MS = 1_000;

export class RecentStatus {
  /** It is undefined on a standalone node, and after the cluster thread has ended. */
  value: ClusterStatus | undefined;
  readonly #node: Pick<CommandNode, 'admin' | 'clock'>;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  #fetching: Promise<void> | undefined;

  constructor(node: Pick<CommandNode, 'admin' | 'clock'>) {
    this.#node = node;
  }

  /** Concurrent calls share one question. */
  async refresh(): Promise<void> {
    const { admin, clock } = this.#node;
    if (admin === undefined || clock.monotonicMs() - this.#fetchedMs < REUSE_MS) return;
    const take = (status?: ClusterStatus): void => {
      this.value = status;
      this.#fetchedMs = clock.monotonicMs();
      this.#fetching = undefined;
    };
    this.#fetching ??= Promise.race([
      admin.status().then(take, () => take()),
      sleep(MAX_WAIT_MS, undefined, { ref: false }),
    ]);
    await this.#fetching;
  }
}

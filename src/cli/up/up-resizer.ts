/**
 * Adds or removes a shard when the user asks for it, and starts or stops the nodes that this takes:
 *
 *   add      start nodes, unless there are spares ──> CLUSTER ADDSHARDS ──> wait until the slots have moved
 *   remove   CLUSTER REMOVESHARDS ──> wait until the slots have moved ──> for each spare: stop it, CLUSTER REMOVENODE
 *
 * Spares are stopped one at a time, because they may be voters, and the cluster must keep a majority of its voters.
 */

import { isExpected } from '../../admin/connection/node-errors.js';
import type { ClusterSummary, NodeSummary } from '../../admin/index.js';
import { counted } from '../../admin/text/wording.js';
import { readableSeconds } from '../../base/index.js';
import { StartError } from '../start/start-error.js';
import { FailedStart } from '../supervisor/supervisor.js';
import { errorMessage } from '../text/error-text.js';
import { type Outcome, portOf } from './up-text.js';

const POLL_MS = 200;
/** How long to wait for the cluster to notice that nodes have started or stopped. */
const NOTICE_MS = 30_000;
/** A cluster with fewer voters cannot fail over. */
const FEWEST_VOTERS = 3;

export interface UpResizerOptions {
  readonly replicas: number;
  /** The port in the banner. Its node is never stopped, because clients may know no other address. */
  readonly firstPort: number;
  readonly nodes: ResizedNodes;
  /** Resolves with the current state of the cluster, or with undefined if no node answers. */
  readonly summary: () => Promise<ClusterSummary | undefined>;
  /** Sends a command to a node. It rejects with a NodeError. */
  readonly ask: (words: readonly string[]) => Promise<void>;
  readonly print: (line: string) => void;
  readonly sleep: (ms: number) => Promise<void>;
  readonly nowMs: () => number;
}

export interface ResizedNodes {
  readonly ports: readonly number[];
  /** Starts new nodes, and resolves with their ports. */
  add(count: number): Promise<number[]>;
  /** Stops a node and calls `forget`. If that rejects, the node is started again. */
  remove(port: number, forget: () => Promise<void>): Promise<void>;
}

class Refused extends Error {}

export class UpResizer {
  readonly #options: UpResizerOptions;
  #isBusy = false;

  constructor(options: UpResizerOptions) {
    this.#options = options;
  }

  addShard(): Promise<Outcome> {
    return this.#attempt('add a shard', async (before) => {
      const { replicas, nodes, ask, print } = this.#options;
      const missing = 1 + replicas - sparesOf(before).length;
      print(
        `Adding a shard${missing > 0 ? `, which needs ${counted(missing, 'more node')}` : ' on spare nodes'}.`,
      );
      if (missing > 0) {
        const ports = await nodes.add(missing);
        const haveJoined = (now: ClusterSummary): boolean =>
          ports.every((port) => now.nodes.some((node) => isAt(node, port) && node.part !== 'stranger'));
        await this.#until(haveJoined, 'The new nodes have not joined the cluster.');
      }
      await ask(['CLUSTER', 'ADDSHARDS', '1']);
      const { summary, time } = await this.#moved();
      return this.#done(
        `Added shard ${lastShard(summary)} in ${time}. The cluster now has ${shardsText(summary)}.`,
      );
    });
  }

  removeShard(): Promise<Outcome> {
    return this.#attempt('remove a shard', async (before) => {
      const { ask, print } = this.#options;
      if (before.shards.length === 1) throw new Refused('The cluster has only one shard.');
      const id = lastShard(before);
      print(`Removing shard ${id}.`);
      await ask(['CLUSTER', 'REMOVESHARDS', String(id)]);
      const { summary, time } = await this.#moved();
      const removed = this.#done(
        `Removed shard ${id} in ${time}. The cluster now has ${shardsText(summary)}.`,
      );
      await this.#explainFailure('stop a spare node', () => this.#stopSpares());
      return removed;
    });
  }

  async #attempt(what: string, resize: (before: ClusterSummary) => Promise<Outcome>): Promise<Outcome> {
    if (this.#isBusy) return this.#failed(`Cannot ${what} before the previous change is complete.`);
    this.#isBusy = true;
    const outcome = await this.#explainFailure(what, async () => {
      const before = await this.#options.summary();
      if (before?.state !== 'ok' || before.resize !== undefined)
        throw new Refused('Try again when the state of the cluster is ok, and no slots are moving.');
      return resize(before);
    });
    this.#isBusy = false;
    return outcome;
  }

  async #explainFailure<T>(what: string, work: () => Promise<T>): Promise<T | Outcome> {
    try {
      return await work();
    } catch (error) {
      const isKnown = [Refused, StartError, FailedStart].some((kind) => error instanceof kind);
      if (!isKnown && !isExpected(error)) throw error;
      const why = isExpected(error) ? errorMessage(error) : (error as Error).message;
      return this.#failed(`Could not ${what}${error instanceof FailedStart ? ', because' : '.'} ${why}`);
    }
  }

  #done(text: string): Outcome {
    this.#options.print(text);
    return { isDone: true, text };
  }

  #failed(text: string): Outcome {
    this.#options.print(text);
    return { isDone: false, text };
  }

  /** Waits without a time limit, because a move resumes after any failure, and the status block shows its progress. */
  async #moved(): Promise<{ readonly summary: ClusterSummary; readonly time: string }> {
    const { nowMs } = this.#options;
    const startMs = nowMs();
    const summary = await this.#until(({ shards, resize }) => shards.length > 0 && resize === undefined);
    return { summary, time: readableSeconds(nowMs() - startMs) };
  }

  async #stopSpares(): Promise<void> {
    const { nodes, ask, print } = this.#options;
    for (;;) {
      const summary = await this.#until(({ state }) => state === 'ok', 'The state of the cluster is not ok.');
      const spare = this.#needlessSpare(summary);
      if (spare === undefined) return;
      const port = Number(portOf(spare.address));
      await nodes.remove(port, () => this.#retry(() => ask(['CLUSTER', 'REMOVENODE', spare.node])));
      print(`Stopped the node on port ${port}, which is no longer needed.`);
    }
  }

  #needlessSpare(summary: ClusterSummary): NodeSummary | undefined {
    const { nodes, firstPort } = this.#options;
    if (nodes.ports.length <= FEWEST_VOTERS) return undefined;
    const mayLoseVoter = summary.nodes.filter(({ isVoter }) => isVoter).length >= FEWEST_VOTERS;
    return sparesOf(summary).findLast(
      (node) =>
        (mayLoseVoter || !node.isVoter) && nodes.ports.some((port) => port !== firstPort && isAt(node, port)),
    );
  }

  /** Polls the cluster until `isSo` returns true. If `late` is set, it rejects with that message after NOTICE_MS. */
  async #until(isSo: (summary: ClusterSummary) => boolean, late?: string): Promise<ClusterSummary> {
    const { summary, sleep, nowMs } = this.#options;
    const endMs = nowMs() + NOTICE_MS;
    for (;;) {
      const now = await summary();
      if (now !== undefined && isSo(now)) return now;
      if (late !== undefined && nowMs() > endMs) throw new Refused(late);
      await sleep(POLL_MS);
    }
  }

  /** The cluster refuses to forget a node until it has learned that the node is gone. */
  async #retry(request: () => Promise<void>): Promise<void> {
    const { sleep, nowMs } = this.#options;
    const endMs = nowMs() + NOTICE_MS;
    for (;;) {
      try {
        return await request();
      } catch (error) {
        if (!isExpected(error) || nowMs() > endMs) throw error;
      }
      await sleep(POLL_MS);
    }
  }
}

function sparesOf({ nodes }: ClusterSummary): NodeSummary[] {
  return nodes.filter(({ part, isHere }) => part === 'spare' && isHere);
}

function isAt({ address, isHere }: NodeSummary, port: number): boolean {
  return isHere && portOf(address) === String(port);
}

function lastShard({ shards }: ClusterSummary): number {
  return Math.max(...shards.map(({ id }) => id));
}

function shardsText({ shards }: ClusterSummary): string {
  return counted(shards.length, 'shard');
}

/**
 * The commands that confirm hits on Redis and Valkey (see ../../changes/hit-confirmer.ts). PING would not do, because a server also
 * answers it when its values are no longer the current ones.
 *
 *   a standalone server, or one of Sentinel   ROLE shows that it is still a primary. LATENCY HISTOGRAM shows that nobody
 *                                             has called SWAPDB, which changes all keys without an invalidation.
 *   a node of a cluster                       GETRANGE for each key is redirected like GET. One command for all keys would
 *                                             miss a slot that has moved, because its keys may be removed only later.
 */
import type { Reply } from '../../../resp/index.js';
import type { Usage } from '../../changes/change-stream.js';
import { type ConfirmProtocol, callSoon } from '../../changes/hit-confirmer.js';
import type { Argument } from '../../connection/command-encoder.js';
import type { Connection } from '../../connection/connection.js';
import { replyToString } from '../../connection/reply-text.js';
import { namesPrimary } from './push-probe.js';
import { callsIn, SWAPDB_COUNT_COMMAND } from './server-tracking.js';

const ROLE = ['ROLE'] as const;
const ROLE_COUNT_COMMAND = ['LATENCY', 'HISTOGRAM', 'role'] as const;
/** The LFU counter of a key grows with the logarithm of its reads, so further touches in one report would add little. */
const MAX_TOUCHES = 16;

/** Resolves to true if the connection is proven to receive invalidations (see server-tracking.ts). */
type ProvePushes = (key: string) => Promise<boolean>;

export function clusterConfirmCommands(connection: Connection, provePushes: ProvePushes): ConfirmProtocol {
  const confirm = (key: string, deadlineMs: number): Promise<boolean> =>
    callSoon(connection, ['GETRANGE', key, 0, 0], deadlineMs, succeeded);
  const probe = async (key: string, deadlineMs: number): Promise<boolean> =>
    (await confirm(key, deadlineMs)) && provePushes(key);
  return { isPerKey: true, probe, confirm };
}

/** Makes a protocol call `before` ahead of each confirmation. */
export function precededBy(before: (key: string) => void, protocol: ConfirmProtocol): ConfirmProtocol {
  return {
    isPerKey: protocol.isPerKey,
    probe: (key, deadlineMs) => protocol.probe(key, deadlineMs),
    confirm: (key, deadlineMs) => {
      before(key);
      return protocol.confirm(key, deadlineMs);
    },
    report: async (usage) => protocol.report?.(usage),
  };
}

export class StandaloneConfirmCommands implements ConfirmProtocol {
  readonly isPerKey = false;
  readonly #connection: Connection;
  readonly #provePushes: ProvePushes;
  readonly #onSwapped: () => void;
  /** The number of SWAPDB calls in the latest reply. */
  #swaps: number | undefined;
  /** True if the server evicts the keys that are read least often, so that it is not enough to touch a key once. */
  #isLfu = false;

  constructor(connection: Connection, provePushes: ProvePushes, onSwapped: () => void) {
    this.#provePushes = provePushes;
    this.#connection = connection;
    this.#onSwapped = onSwapped;
  }

  async probe(key: string, deadlineMs: number): Promise<boolean> {
    // With `latency-tracking no`, the server counts neither ROLE nor SWAPDB, but still reports its earlier counts.
    const [callsBefore = 0, isPrimary, callsAfter = 0] = await Promise.all([
      this.#ask(ROLE_COUNT_COMMAND, deadlineMs, callsIn),
      this.#isPrimary(deadlineMs),
      this.#ask(ROLE_COUNT_COMMAND, deadlineMs, callsIn),
      this.#countSwaps(deadlineMs),
      this.#ask(['TOUCH', key], deadlineMs, succeeded),
      this.#ask(['INFO', 'memory'], deadlineMs, this.#takePolicy),
    ]);
    return isPrimary && callsAfter > callsBefore && this.#provePushes(key);
  }

  async confirm(_key: string, deadlineMs: number): Promise<boolean> {
    const [isPrimary] = await Promise.all([this.#isPrimary(deadlineMs), this.#countSwaps(deadlineMs)]);
    return isPrimary;
  }

  async report({ usedKeys }: Usage): Promise<unknown> {
    const hitsOf = new Map<string, number>();
    for (const { key, tags = [], hits } of usedKeys)
      for (const name of [key, ...tags]) hitsOf.set(name, (hitsOf.get(name) ?? 0) + hits);
    const most = this.#isLfu ? MAX_TOUCHES : 1;
    const names = [...hitsOf].flatMap(([name, hits]) => new Array<string>(Math.min(hits, most)).fill(name));
    return names.length > 0 && this.#connection.call(['TOUCH', ...names]);
  }

  #isPrimary(deadlineMs: number): Promise<boolean> {
    return this.#ask(ROLE, deadlineMs, namesPrimary);
  }

  #countSwaps(deadlineMs: number): Promise<void> {
    return this.#ask(SWAPDB_COUNT_COMMAND, deadlineMs, this.#takeSwaps);
  }

  readonly #takePolicy = (reply: Reply<string>): void => {
    this.#isLfu = /^maxmemory_policy:\w+-lfu/m.test(replyToString(reply));
  };

  readonly #takeSwaps = (reply: Reply<unknown>): void => {
    const swaps = callsIn(reply);
    if (swaps === undefined || swaps !== this.#swaps) this.#onSwapped();
    this.#swaps = swaps;
  };

  #ask<R>(command: readonly Argument[], deadlineMs: number, take: (reply: Reply<string>) => R): Promise<R> {
    return callSoon(this.#connection, command, deadlineMs, take);
  }
}

function succeeded(): boolean {
  return true;
}

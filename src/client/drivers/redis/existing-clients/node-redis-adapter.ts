/**
 * node-redis: clients of one server, of clusters, and of a server that Sentinels name.
 *
 * - The client keeps commands that it could not send yet, and the one for Sentinels sends those again whose connection
 *   broke. It leaves out what was withdrawn: see `SentNodeRedisCommand`.
 * - The client of a cluster counts as ready while it has lost some servers. Commands for those are refused here.
 * - After a failover, the client of a cluster goes on sending to the old primary: up to version 5 until a server redirects
 *   it, and from version 6 on for 5 s.
 */
import type { Argument } from '../../../connection/command-encoder.js';
import { slotOf } from '../../../routing/cluster/slot-of.js';
import type { ClientAdapter, SentCommand } from './client-adapter.js';
import { bufferOf, serverErrorIn, textOf } from './client-adapter.js';
import type { ClientEvents } from './client-events.js';

type Word = string | Buffer;

/** `createClient`. */
export interface NodeRedisClient extends ClientEvents {
  sendCommand(args: Word[], options?: object): Promise<unknown>;
  select(database: number): Promise<unknown>;
  readonly isReady: boolean;
}

/** `createCluster`. */
export interface NodeRedisCluster extends ClientEvents {
  sendCommand(
    firstKey: Word | undefined,
    isReadonly: boolean | undefined,
    args: Word[],
    options?: object,
  ): Promise<unknown>;
  readonly masters: readonly unknown[];
  readonly isOpen: boolean;
}

/** What `slots` of a cluster has for each slot. */
interface Shard {
  readonly master: {
    /** Undefined: there was no command for it yet. In version 4, a promise while it connects for the first time. */
    readonly client?: { readonly isReady?: boolean } | undefined;
    /** From version 5 on, while it connects for the first time. */
    readonly connectPromise?: unknown;
  };
}

/** `createSentinel`. */
export interface NodeRedisSentinel extends ClientEvents {
  sendCommand(isReadonly: boolean | undefined, args: Word[], options?: object): Promise<unknown>;
  getMasterNode(): unknown;
  readonly isReady: boolean;
}

/** Only in some versions. */
interface SomeVersions {
  readonly isReady?: boolean;
  readonly slots?: readonly (Shard | undefined)[];
  readonly _keyPrefix?: string | Uint8Array | undefined;
  readonly options?: {
    readonly keyPrefix?: string | Uint8Array | undefined;
    /** In version 4, where `v4` has the usual functions. */
    readonly legacyMode?: boolean | undefined;
  };
  readonly v4?: Pick<NodeRedisClient, 'sendCommand'>;
}

/** What differs between clients of one server, of a cluster, and of Sentinels. */
interface Kind {
  readonly isCluster: boolean;
  readonly events?: ClientEvents;
  readonly isReady: () => boolean;
  readonly send: (words: Word[], key: Word | undefined, options: object) => Promise<unknown>;
  readonly redirect?: ClientAdapter['redirect'];
}

/** Returns bulks as bytes, from version 5 on ('$' is their type). */
const BULKS_AS_BYTES = Object.freeze({ [36]: Buffer });
const NO_BYTES = Buffer.alloc(0);

export function adapterOfClient(client: NodeRedisClient): ClientAdapter {
  const { options } = client as SomeVersions;
  // `v4` throws in versions without it.
  const sender = options?.legacyMode === true ? ((client as SomeVersions).v4 ?? client) : client;
  return new NodeRedisAdapter(client as SomeVersions, {
    isCluster: false,
    events: client,
    isReady: () => client.isReady,
    send: (words, _, callOptions) => sender.sendCommand(words, callOptions),
  });
}

export function adapterOfCluster(client: NodeRedisCluster): ClientAdapter {
  return new NodeRedisAdapter(client as SomeVersions, {
    isCluster: true,
    isReady: () => (client as SomeVersions).isReady ?? (client.isOpen && client.masters.length > 0),
    send: (words, key, options) => {
      if (key !== undefined && hasLostServerOf(client as SomeVersions, key))
        throw new Error("the connection to the server of this key isn't ready");
      // It takes '' for no key, and any node for that.
      return client.sendCommand(key === '' ? NO_BYTES : key, false, words, options);
    },
    redirect: (key, other) => {
      // It would follow the redirection to the same server, again and again.
      const signal = new OnceSignal();
      const words = ['EVAL', 'return 1', '1', toWord(key)];
      // `signal` is for version 4.
      client.sendCommand(toWord(other), false, words, { abortSignal: signal, signal }).catch(() => {});
    },
  });
}

export function adapterOfSentinel(client: NodeRedisSentinel): ClientAdapter {
  return new NodeRedisAdapter(client as SomeVersions, {
    isCluster: false,
    isReady: () => client.isReady,
    send: (words, _, options) => client.sendCommand(false, words, options),
  });
}

function hasLostServerOf({ slots }: SomeVersions, key: Word): boolean {
  const master = slots?.[slotOf(key)]?.master;
  return master?.client?.isReady === false && master.connectPromise === undefined;
}

class NodeRedisAdapter implements ClientAdapter {
  readonly library = 'node-redis';
  readonly keyPrefix: string | Uint8Array;
  readonly #kind: Kind;

  constructor(client: SomeVersions, kind: Kind) {
    this.keyPrefix = client._keyPrefix ?? client.options?.keyPrefix ?? '';
    this.#kind = kind;
  }

  get isCluster(): boolean {
    return this.#kind.isCluster;
  }

  get events(): ClientEvents | undefined {
    return this.#kind.events;
  }

  get isReady(): boolean {
    return this.#kind.isReady();
  }

  get redirect(): ClientAdapter['redirect'] {
    return this.#kind.redirect;
  }

  send(args: readonly Argument[], key: string | Uint8Array | undefined): SentCommand {
    const words = args.map(toWord);
    const signal = new WithdrawSignal();
    // These replace the client's `commandOptions`. With `asap`, a command would overtake earlier ones. `returnBuffers` is
    // for version 4.
    const options = { typeMapping: BULKS_AS_BYTES, returnBuffers: true, asap: false, abortSignal: signal };
    const reply = this.#kind.send(words, key === undefined ? undefined : toWord(key), options);
    return new SentNodeRedisCommand(reply, signal, words);
  }

  replyOf(error: unknown): string | undefined {
    const { cause } = error as Partial<Error>;
    return (
      serverErrorIn(textOf(error)) ?? (cause instanceof Error ? serverErrorIn(cause.message) : undefined)
    );
  }
}

/**
 * A withdrawn command stays in the client's queue, without its words. A real signal would remove it, but up to version 6.1
 * the queue may send nothing more after two commands were removed.
 */
class SentNodeRedisCommand implements SentCommand {
  readonly reply: Promise<unknown>;
  readonly #signal: WithdrawSignal;
  /** The queue keeps this array. */
  readonly #words: unknown[];

  constructor(reply: Promise<unknown>, signal: WithdrawSignal, words: Word[]) {
    this.reply = reply;
    this.#signal = signal;
    this.#words = words;
  }

  withdraw(): void {
    this.#signal.aborted = true;
    // From version 5 on, the queue skips what it cannot encode. Version 4 would throw.
    this.#words.splice(0, this.#words.length, this.#signal.isWatched ? undefined : 'PING');
  }
}

/** What node-redis uses of an AbortSignal: it sends nothing again that is aborted. A real signal takes longer to make. */
class WithdrawSignal {
  aborted = false;
  /** Whether the command waits in a queue of version 5 or later. */
  isWatched = false;

  addEventListener(): void {
    this.isWatched = true;
  }

  removeEventListener(): void {
    this.isWatched = false;
  }
}

/** Lets a command be sent once. */
class OnceSignal {
  aborted = false;

  addEventListener(): void {
    this.aborted = true;
  }

  removeEventListener(): void {}
}

function toWord(arg: Argument): Word {
  return arg instanceof Uint8Array ? bufferOf(arg) : String(arg);
}

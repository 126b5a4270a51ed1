/**
 * The adapter for the standalone, cluster and Sentinel clients of node-redis.
 *
 * - A client queues the commands that it cannot send yet, and the Sentinel client also resends commands after a broken
 *   connection. In both cases, withdrawn commands are skipped (see `SentNodeRedisCommand`).
 * - The cluster client reports that it is ready even while some of its servers are disconnected. The adapter rejects
 *   commands for those servers.
 * - After a failover, the cluster client keeps sending commands to the former primary. Up to version 5, it does so
 *   until a server redirects it. In version 6 and later, it does so for 5 s.
 */
import type { Argument } from '../../../connection/command-encoder.js';
import { slotOf } from '../../../keys/slot-of.js';
import type { ClientAdapter, ClientEvents, SentCommand } from './client-adapter.js';
import { serverErrorIn, textOf, toWord } from './client-adapter.js';

type Word = string | Buffer;

/**
 * A node-redis client, as returned by `createClient()`. This type lists only the members that the cache uses. You need
 * to connect the client yourself.
 *
 * @example
 * const redis = await createClient({ url: 'redis://localhost:6379' }).connect();
 * const cache = createCache({ redis, ttl: '5m' });
 */
export interface NodeRedisClient extends ClientEvents {
  /** The method through which the cache sends all of its commands. */
  sendCommand(args: Word[], options?: object): Promise<unknown>;
  /** Distinguishes a client from a pool. The cache never calls this method. */
  select(database: number): Promise<unknown>;
  /** True while the client is connected. */
  readonly isReady: boolean;
}

/**
 * A node-redis cluster client, as returned by `createCluster()`. This type lists only the members that the cache uses.
 * You need to connect the client yourself.
 *
 * @example
 * const redis = createCluster({ rootNodes: [{ url: 'redis://localhost:7000' }] });
 * await redis.connect();
 * const cache = createCache({ redis, ttl: '5m' });
 */
export interface NodeRedisCluster extends ClientEvents {
  /** The method through which the cache sends all of its commands. */
  sendCommand(
    firstKey: Word | undefined,
    isReadonly: boolean | undefined,
    args: Word[],
    options?: object,
  ): Promise<unknown>;
  /** The primaries that the client has discovered. */
  readonly masters: readonly unknown[];
  /** True from `connect()` until the client is closed. */
  readonly isOpen: boolean;
}

/** An element of the `slots` array of a cluster client. */
interface Shard {
  readonly master: {
    /**
     * The client for this node, which is undefined until the first command. In version 4, it is a promise during the
     * first connection attempt.
     */
    readonly client?: { readonly isReady?: boolean } | undefined;
    /** In version 5 and later, this promise is set during the first connection attempt. */
    readonly connectPromise?: unknown;
  };
}

/**
 * A node-redis Sentinel client, as returned by `createSentinel()`. This type lists only the members that the cache
 * uses. You need to connect the client yourself.
 *
 * @example
 * const redis = createSentinel({ name: 'mymaster', sentinelRootNodes: [{ host: 'localhost', port: 26379 }] });
 * await redis.connect();
 * const cache = createCache({ redis, ttl: '5m' });
 */
export interface NodeRedisSentinel extends ClientEvents {
  /** The method through which the cache sends all of its commands. */
  sendCommand(isReadonly: boolean | undefined, args: Word[], options?: object): Promise<unknown>;
  /** Identifies a Sentinel client. The cache never calls this method. */
  getMasterNode(): unknown;
  /** True while the client is connected. */
  readonly isReady: boolean;
}

/** The members that exist only in some versions of node-redis. */
interface SomeVersions {
  readonly isReady?: boolean;
  readonly slots?: readonly (Shard | undefined)[];
  readonly _keyPrefix?: string | Uint8Array | undefined;
  readonly options?: {
    readonly keyPrefix?: string | Uint8Array | undefined;
    /** An option that exists in version 4. If it is set, the promise-based methods are found under `v4`. */
    readonly legacyMode?: boolean | undefined;
  };
  readonly v4?: Pick<NodeRedisClient, 'sendCommand'>;
}

/** The behavior that differs between the standalone, cluster and Sentinel clients. */
interface Kind {
  readonly isCluster: boolean;
  readonly events?: ClientEvents;
  readonly isReady: () => boolean;
  readonly send: (words: Word[], key: Word | undefined, options: object) => Promise<unknown>;
  readonly redirect?: ClientAdapter['redirect'];
}

/** Makes version 5 and later return bulk strings as bytes. 36 is the character code of their RESP type, '$'. */
const BULKS_AS_BYTES = Object.freeze({ [36]: Buffer });
const NO_BYTES = Buffer.alloc(0);

export function adapterOfClient(client: NodeRedisClient): ClientAdapter {
  const { options } = client as SomeVersions;
  // Reading `v4` throws unless the client is in legacy mode.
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
        throw new Error("The connection to the server of this key isn't ready.");
      // node-redis treats an empty string as no key at all, and would pick an arbitrary node.
      return client.sendCommand(key === '' ? NO_BYTES : key, false, words, options);
    },
    redirect: (key, other) => {
      // Without this signal, the client would keep resending the command to the same server, which would redirect it
      // each time.
      const signal = new OnceSignal();
      const words = ['EVAL', 'return 1', '1', toWord(key)];
      // Version 4 calls the option `signal`.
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
    // These options override the client's `commandOptions`. With `asap`, a command would overtake earlier ones.
    // `returnBuffers` is for version 4.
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
 * A withdrawn command stays in the client's queue, but loses its arguments. A real AbortSignal would remove the command
 * from the queue, which is unsafe. Up to node-redis 6.1, the queue may stop sending altogether after two commands have
 * been removed.
 */
class SentNodeRedisCommand implements SentCommand {
  readonly reply: Promise<unknown>;
  readonly #signal: WithdrawSignal;
  /** The command's arguments. The client's queue holds a reference to this same array. */
  readonly #words: unknown[];

  constructor(reply: Promise<unknown>, signal: WithdrawSignal, words: Word[]) {
    this.reply = reply;
    this.#signal = signal;
    this.#words = words;
  }

  withdraw(): void {
    this.#signal.aborted = true;
    // From version 5 on, the queue skips a command that it cannot encode. Version 4 would throw instead, so for that
    // version the command is replaced with a PING.
    this.#words.splice(0, this.#words.length, this.#signal.isWatched ? undefined : 'PING');
  }
}

/**
 * A minimal AbortSignal with only the members that node-redis uses. It is much cheaper to create than a real one.
 * node-redis does not resend a command whose signal is aborted.
 */
class WithdrawSignal {
  aborted = false;
  /** True while the command is waiting in the client's queue (version 5 and later only). */
  isWatched = false;

  addEventListener(): void {
    this.isWatched = true;
  }

  removeEventListener(): void {
    this.isWatched = false;
  }
}

/** A signal that allows a command to be sent only once. */
class OnceSignal {
  aborted = false;

  addEventListener(): void {
    this.aborted = true;
  }

  removeEventListener(): void {}
}

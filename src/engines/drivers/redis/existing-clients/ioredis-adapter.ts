/**
 * The adapter for ioredis and iovalkey, including their Sentinel and cluster clients.
 *
 * After a broken connection or a redirection, the client resends a command on its own, by default for minutes. A
 * command cannot be removed from the client's queues, so the adapter withdraws a command by turning it into a PING.
 *
 * This requires access to the command object, which `callBuffer` creates and passes to `sendCommand`. The adapter
 * therefore makes its calls through an object that inherits from the client and overrides `sendCommand` to capture the
 * command. That object also overrides `options` to turn off two features. The key prefix is turned off because
 * `ClientKeys` applies it instead. Auto-pipelining is turned off because it would send different command objects.
 */
import { isUint8Array } from '../../../../base/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { ClientAdapter, ClientEvents, SentCommand } from './client-adapter.js';
import { bufferOf, serverErrorIn, textOf } from './client-adapter.js';

/**
 * A `Redis` or `Cluster` instance from ioredis or iovalkey. This type lists only the members that the cache uses. The
 * client must not have the options `stringNumbers` or `role: 'slave'`. Its `keyPrefix` is prepended to all keys of the
 * cache.
 *
 * @example
 * const cache = createCache({ redis: new Redis('redis://localhost:6379'), ttl: '5m' });
 */
export interface IoredisClient extends ClientEvents {
  /** The method through which the cache sends all of its commands. */
  callBuffer(command: string, ...args: (string | Buffer | number)[]): Promise<unknown>;
  /** The state of the connection, such as 'connecting' or 'ready'. */
  readonly status: string;
  /** True for a `Cluster`. */
  readonly isCluster?: boolean;
  /** The options with which the client was created. */
  readonly options?: {
    readonly keyPrefix?: string | undefined;
    readonly stringNumbers?: boolean | undefined;
    readonly enableAutoPipelining?: boolean | undefined;
    readonly role?: string | undefined;
    readonly sentinels?: unknown;
  };
}

/**
 * Additional members of a real client. The cache uses them, but the public type omits them. Options that come from the
 * query string of a URL are strings.
 */
export interface IoredisInternals {
  readonly options?: {
    readonly stringNumbers?: unknown;
    readonly role?: unknown;
    readonly sentinels?: unknown;
    readonly failoverDetector?: unknown;
    enableOfflineQueue?: unknown;
    /** The options with which a `Cluster` connects to its nodes. */
    readonly redisOptions?: { readonly stringNumbers?: unknown };
  };
  /** Only a `Cluster` has these methods. */
  nodes?(role: 'master'): readonly unknown[];
  refreshSlotsCache?(): void;
}

interface Command {
  name: string;
  args: unknown[];
}

interface CommandSender {
  sendCommand(command: Command, ...more: unknown[]): unknown;
}

const GAVE_UP = /^Too many Cluster redirections\. Last error: \w*Error: /;

export class IoredisAdapter implements ClientAdapter {
  readonly library = 'ioredis';
  readonly isCluster: boolean;
  readonly keyPrefix: string;
  readonly events: ClientEvents;
  readonly #client: IoredisClient;
  readonly #sender: IoredisClient;
  /** The command object that the current call of `send` has captured. */
  #command: Command | undefined;
  /**
   * True while a client with `lazyConnect` is connecting because of its first command. It is reset when that command
   * settles or the attempt to connect fails.
   */
  #isWaking = false;

  constructor(client: IoredisClient) {
    this.isCluster = client.isCluster === true;
    this.keyPrefix = client.options?.keyPrefix ?? '';
    this.events = client;
    this.#client = client;
    const sendCommand: CommandSender['sendCommand'] = (command, ...more) => {
      this.#command = command;
      const sender = client as unknown as CommandSender;
      if (!this.#isWaking) return sender.sendCommand(command, ...more);
      return withOfflineQueue(client, () => sender.sendCommand(command, ...more));
    };
    const options = { ...client.options, keyPrefix: '', enableAutoPipelining: false };
    this.#sender = Object.create(client, {
      options: { value: options },
      sendCommand: { value: sendCommand },
    });
  }

  get isReady(): boolean {
    const { status } = this.#client;
    // With lazyConnect the status is 'wait' until the first command. Commands are queued during that first attempt.
    if (status === 'ready' || status === 'wait') return true;
    this.#isWaking &&= status === 'connecting' || status === 'connect';
    return this.#isWaking;
  }

  send(args: readonly Argument[]): SentCommand {
    if (this.isCluster) checkPrimaries(this.#client);
    const [name, ...rest] = args.map(toIoredis);
    const wakes = this.#client.status === 'wait';
    this.#isWaking ||= wakes;
    this.#command = undefined;
    // ioredis 4 finds the keys of a command only if its name is in lowercase.
    const reply = this.#sender.callBuffer(String(name).toLowerCase(), ...rest);
    if (wakes) reply.then(this.#onWake, this.#onWake);
    return new SentIoredisCommand(reply, this.#command);
  }

  readonly #onWake = (): void => {
    this.#isWaking = false;
  };

  replyOf(error: unknown): string | undefined {
    return serverErrorIn(textOf(error).replace(GAVE_UP, ''));
  }
}

/** If a `Cluster` is disconnected from all primaries, it would run scripts on a replica, which may be stale. */
function checkPrimaries(client: IoredisClient): void {
  const cluster = client as IoredisInternals;
  if (client.status !== 'ready' || cluster.nodes?.('master').length !== 0) return;
  cluster.refreshSlotsCache?.();
  throw new Error("The connection to the primaries of the cluster isn't ready.");
}

class SentIoredisCommand implements SentCommand {
  readonly reply: Promise<unknown>;
  readonly #command: Command | undefined;

  constructor(reply: Promise<unknown>, command: Command | undefined) {
    this.reply = reply;
    this.#command = command;
  }

  withdraw(): void {
    if (this.#command === undefined) return;
    this.#command.name = 'ping';
    this.#command.args = [];
  }
}

/**
 * With `lazyConnect`, the first command makes the client connect. If the offline queue is disabled, the client would
 * immediately reject the first commands, although the server is healthy. This function therefore enables the offline
 * queue temporarily while it passes such a command to the client.
 */
function withOfflineQueue({ options }: IoredisInternals, send: () => unknown): unknown {
  if (options?.enableOfflineQueue !== false) return send();
  options.enableOfflineQueue = true;
  try {
    return send();
  } finally {
    options.enableOfflineQueue = false;
  }
}

function toIoredis(arg: Argument): string | Buffer | number {
  return isUint8Array(arg) ? bufferOf(arg) : arg;
}

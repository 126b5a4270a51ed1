/**
 * The adapter for the standalone and cluster clients of @valkey/valkey-glide. These clients emit no events.
 *
 * - GLIDE retries a command on its own until `requestTimeout`, and offers no way to withdraw the command. So when the
 *   cache gives up on a command, later commands for the same key wait until GLIDE has finished with it.
 * - GLIDE rejects commands beyond its `inflightRequestsLimit`. The cache uses half of that limit, and leaves the rest
 *   to the application.
 */
import { isUint8Array } from '../../../../base/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { ClientAdapter, SentCommand } from './client-adapter.js';
import { bufferOf, serverErrorIn, textOf, toWord } from './client-adapter.js';

type Word = string | Buffer;

/**
 * A `GlideClient` or `GlideClusterClient` from Valkey GLIDE. This type lists only the methods by which the cache
 * recognizes such a client. A `GlideClient` must not have the `readOnly` option.
 *
 * @example
 * const redis = await GlideClient.createClient({ addresses: [{ host: 'localhost', port: 6379 }] });
 * const cache = createCache({ redis, ttl: '5m' });
 */
export interface GlideClient {
  /** The method through which the cache sends all of its commands. */
  customCommand(args: Word[], options?: object): Promise<unknown>;
  /** The cache never calls this method. */
  close(message?: string): void;
}

interface GlideState {
  readonly isClosed?: boolean;
  /** GLIDE has the limit here up to 2.5, and in `config` from 2.6 on. */
  readonly inflightRequestsLimit?: number;
  readonly config?: { readonly inflightRequestsLimit?: number };
  /** Only cluster clients have this method. */
  readonly invokeScriptWithRoute?: unknown;
}

/** GLIDE's default for `inflightRequestsLimit`. */
const INFLIGHT_REQUESTS = 1_000;
/** The value 0 is GLIDE's `Decoder.Bytes`. */
const AS_BYTES = Object.freeze({ decoder: 0 });
/** GLIDE replaces some error codes with names of its own. It leaves others, such as WRONGTYPE, as they are. */
const CODES: Readonly<Record<string, string>> = Object.freeze({
  ResponseError: 'ERR',
  ExecAbortError: 'EXECABORT',
  BusyLoadingError: 'LOADING',
  NoScriptError: 'NOSCRIPT',
  Moved: 'MOVED',
  Ask: 'ASK',
  TryAgain: 'TRYAGAIN',
  ClusterDown: 'CLUSTERDOWN',
  CrossSlot: 'CROSSSLOT',
  MasterDown: 'MASTERDOWN',
  ReadOnly: 'READONLY',
  NotBusy: 'NOTBUSY',
  PermissionDenied: 'NOPERM',
});

export class GlideAdapter implements ClientAdapter {
  readonly library = 'valkey-glide';
  readonly isCluster: boolean;
  readonly keyPrefix = '';
  readonly events = undefined;
  readonly maxInFlight: number;
  readonly #client: GlideClient;
  /** The commands that the cache has abandoned but that GLIDE is still processing, indexed by key. */
  readonly #givenUp = new Map<string, Promise<unknown>>();

  constructor(client: GlideClient) {
    this.#client = client;
    const { invokeScriptWithRoute, inflightRequestsLimit, config } = client as GlideState;
    const limit = inflightRequestsLimit ?? config?.inflightRequestsLimit ?? INFLIGHT_REQUESTS;
    this.isCluster = invokeScriptWithRoute !== undefined;
    this.maxInFlight = Math.max(1, Math.floor(limit / 2));
  }

  get isReady(): boolean {
    return (this.#client as GlideState).isClosed !== true;
  }

  send(args: readonly Argument[], key: string | Uint8Array | undefined): SentCommand {
    const name = key === undefined ? '' : nameOf(key);
    const command = { words: args.map(toWord), isWithdrawn: false };
    const reply = this.#run(command, name);
    const withdraw = (): void => {
      command.isWithdrawn = true;
      this.#giveUp(name, reply);
    };
    return { reply, withdraw };
  }

  replyOf(error: unknown): string | undefined {
    const text = textOf(error);
    const [, name = '', rest = ''] = /(?:^|signalled by the server: - )(\w+): ([\s\S]*)$/.exec(text) ?? [];
    return serverErrorIn(`${CODES[name] ?? name} ${rest}`);
  }

  async #run(command: { words: Word[]; isWithdrawn: boolean }, name: string): Promise<unknown> {
    if (this.#givenUp.size > 0) await this.#givenUp.get(name);
    return command.isWithdrawn ? null : this.#client.customCommand(command.words, AS_BYTES);
  }

  #giveUp(name: string, reply: Promise<unknown>): void {
    const end = (): void => {
      if (this.#givenUp.get(name) === ended) this.#givenUp.delete(name);
    };
    const ended = reply.then(end, end);
    this.#givenUp.set(name, ended);
  }
}

/** Returns the same string for a key whether it is passed as a string or as bytes. */
function nameOf(key: Argument): string {
  return (isUint8Array(key) ? bufferOf(key) : Buffer.from(String(key))).toString('latin1');
}

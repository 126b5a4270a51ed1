/**
 * @valkey/valkey-glide: clients of one server and of clusters. They have no events.
 *
 * - The client sends a command again by itself until its `requestTimeout`, and it cannot be withdrawn. So after one that
 *   was given up, others for the same key wait until the client has ended it.
 * - The client rejects commands beyond its `inflightRequestsLimit`. Half of that is used here, and others wait.
 */
import type { Argument } from '../../../connection/command-encoder.js';
import type { ClientAdapter, SentCommand } from './client-adapter.js';
import { bufferOf, serverErrorIn, textOf } from './client-adapter.js';

type Word = string | Buffer;

/** `GlideClient` and `GlideClusterClient`. */
export interface GlideClient {
  customCommand(args: Word[], options?: object): Promise<unknown>;
  close(message?: string): void;
}

interface GlideState {
  readonly isClosed?: boolean;
  readonly inflightRequestsLimit?: number;
  /** Only clients of clusters have it. */
  readonly invokeScriptWithRoute?: unknown;
}

/** GLIDE's default for `inflightRequestsLimit`. */
const INFLIGHT_REQUESTS = 1_000;
/** `Decoder.Bytes`. */
const AS_BYTES = Object.freeze({ decoder: 0 });
/** GLIDE has names for some codes of errors, and leaves others as they are: "WRONGTYPE: Operation against ...". */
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
  readonly #client: GlideClient;
  /** Commands that were given up, by their keys, until the client has ended them. */
  readonly #givenUp = new Map<string, Promise<unknown>>();
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(client: GlideClient) {
    this.#client = client;
    const { invokeScriptWithRoute, inflightRequestsLimit = INFLIGHT_REQUESTS } = client as GlideState;
    this.isCluster = invokeScriptWithRoute !== undefined;
    this.#free = Math.max(1, Math.floor(inflightRequestsLimit / 2));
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
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return command.isWithdrawn ? null : await this.#client.customCommand(command.words, AS_BYTES);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }

  #giveUp(name: string, reply: Promise<unknown>): void {
    const end = (): void => {
      if (this.#givenUp.get(name) === ended) this.#givenUp.delete(name);
    };
    const ended = reply.then(end, end);
    this.#givenUp.set(name, ended);
  }
}

function toWord(arg: Argument): Word {
  return arg instanceof Uint8Array ? bufferOf(arg) : String(arg);
}

/** The same for a key as text and as bytes. */
function nameOf(key: Argument): string {
  return (key instanceof Uint8Array ? bufferOf(key) : Buffer.from(String(key))).toString('latin1');
}

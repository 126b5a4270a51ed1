/**
 * Sends commands through an application's Redis client, without reconfiguring or closing it.
 *
 * While the client is not ready, calls are rejected instead of queued. A call that fails or times out is withdrawn, so
 * that the client cannot send it later. Otherwise, a delayed write could reach the server after a subsequent delete has
 * been acknowledged.
 */

import { Block, isUint8Array } from '../../../../base/index.js';
import { bulkBytes, type Reply } from '../../../../resp/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import { sizeOf } from '../../../connection/command-queue.js';
import type { ConnectionCallOptions } from '../../../connection/connection.js';
import { ClientError, ReplyFailure } from '../../../errors/errors.js';
import type { TimeSource } from '../../../time/time-source.js';
import type { CommandSender, Primaries } from '../../command-sender.js';
import { NODE_REFUSAL } from '../lua/lua-script.js';
import { CallDeadlines } from './call-deadlines.js';
import { type ClientAdapter, type SentCommand, textOf } from './client-adapter.js';
import { ClientWatch } from './client-watch.js';
import { primariesOf } from './cluster-scan.js';
import { ClientKeys, routingKey } from './key-prefix.js';
import { checkOnlyPrimary } from './only-primary.js';

const DEADLINE_MS = 200;
/** Beyond this many servers, the idle ones are forgotten, because they may have left the cluster. */
const MAX_IDLE_SERVERS = 1_000;
const REDIRECTION = /^(MOVED|ASK) /;
/** These patterns classify the libraries' error messages, since their errors have no common codes. */
const NOT_SENT = /isn't (writeable|ready)|client is (closed|offline)/;
const TOO_MANY = /queue is full|inflight request/i;
const TIMED_OUT = /timed out/i;

export class ClientCaller implements CommandSender {
  readonly library: string;
  readonly keyPrefix: string;
  /** A sender that does not prepend the client's key prefix. */
  readonly withoutPrefix: CommandSender = { call: (args, options) => this.#call(args, args, options) };
  readonly #client: ClientAdapter;
  readonly #time: TimeSource;
  /**
   * All calls are under `undefined` until the client has refused one. A cluster client has a limit for each server, so each then
   * gets a queue of its own, and a server that hangs does not take the room of the others.
   */
  readonly #calls = new Map<number | undefined, CallDeadlines>();
  readonly #serverOf: ((key: string | Uint8Array) => number | undefined) | undefined;
  readonly #keys: ClientKeys;
  readonly #onRetryableFailure: (key: string | Uint8Array | undefined) => void;
  #watch: ClientWatch | undefined;
  #end: Error | undefined;
  #hasRefused = false;

  /**
   * @param onRetryableFailure Called when a call has failed but may succeed later. It receives the key that selected
   * the server.
   * @param serverOf Identifies the server of a key in a cluster.
   */
  constructor(
    client: ClientAdapter,
    time: TimeSource,
    onRetryableFailure: (key: string | Uint8Array | undefined) => void = () => {},
    serverOf?: (key: string | Uint8Array) => number | undefined,
  ) {
    this.library = client.library;
    this.#client = client;
    this.#time = time;
    // A known limit applies to the whole client.
    this.#serverOf = client.maxInFlight === undefined ? serverOf : undefined;
    this.#keys = new ClientKeys(client.keyPrefix);
    this.keyPrefix = Buffer.from(client.keyPrefix).toString();
    this.#onRetryableFailure = onRetryableFailure;
  }

  /**
   * True if the client always reports a disconnect before it switches to another server. All replies between two
   * disconnects are then based on the same server clock.
   */
  get isOfOneServer(): boolean {
    return !this.#client.isCluster && this.#client.events !== undefined;
  }

  get isCluster(): boolean {
    return this.#client.isCluster;
  }

  get isReady(): boolean {
    return this.#client.isReady;
  }

  get end(): Error | undefined {
    return this.#end;
  }

  /** Calls `onChange(undefined)` when the client is or becomes ready, and `onChange(error)` when it disconnects. */
  listen(onChange: (problem: ClientError | undefined) => void): void {
    this.#watch = new ClientWatch(this.#client, this.#time, (isReady) => {
      if (!isReady) {
        const message = `The ${this.library} client lost its connection before the reply arrived.`;
        const error = new ClientError('CONNECTION_LOST', message, { mayHaveRun: true });
        for (const calls of this.#calls.values()) calls.fail(error);
      }
      onChange(isReady ? undefined : this.#notConnected());
    });
  }

  call<B = Uint8Array, R = Reply<B>>(
    args: readonly Argument[],
    options?: ConnectionCallOptions<B, R>,
  ): Promise<R> {
    return this.#call(args, this.#keys.sent(args), options);
  }

  async primaries(prefix: string, deadlineMs: number): Promise<Primaries> {
    if (this.#client.isCluster) return primariesOf(this.withoutPrefix, this.#keys, prefix, deadlineMs);
    await checkOnlyPrimary(this.withoutPrefix, this.#keys.joined(prefix), deadlineMs);
    return { callers: [this], haveMoved: async () => false };
  }

  /** Rejects the calls in flight. The application's client stays open. */
  close(): void {
    this.#watch?.close();
    this.#end ??= new ClientError('CLOSED', 'The cache that used this client has been closed.');
    for (const calls of this.#calls.values()) {
      calls.clock.close();
      calls.fail(this.#end);
    }
  }

  #callsFor(key: string | Uint8Array | undefined): CallDeadlines {
    const server = key === undefined || !this.#hasRefused ? undefined : this.#serverOf?.(key);
    let calls = this.#calls.get(server);
    if (calls !== undefined) return calls;
    if (this.#calls.size >= MAX_IDLE_SERVERS)
      for (const [other, { isIdle }] of this.#calls) if (isIdle) this.#calls.delete(other);
    calls = new CallDeadlines(this.#time, this.#client.maxInFlight);
    this.#calls.set(server, calls);
    return calls;
  }

  /** `words` holds the same arguments as `args`, but with the client's key prefix applied. */
  #call<B, R>(
    args: readonly Argument[],
    words: readonly Argument[],
    options: ConnectionCallOptions<B, R> | undefined,
  ): Promise<R> {
    const command = String(args[0]);
    const deadlineMs = options?.deadlineMs ?? DEADLINE_MS;
    const unsent = (error: Error): Promise<R> => {
      const call = Promise.reject(error);
      return options?.failed === undefined ? call : call.catch(options.failed);
    };
    if (this.end !== undefined) return unsent(this.end);
    if (!this.#client.isReady) {
      this.#watch?.look();
      return unsent(this.#notConnected());
    }
    const key = routingKey(words);
    const failed = (error: ClientError): ClientError => {
      if (error.code === 'OVERLOADED') this.#hasRefused = true;
      else if (error.retryable) this.#onRetryableFailure(key);
      return error;
    };
    let sent: SentCommand | undefined;
    const calls = this.#callsFor(key);
    return calls.run({
      args: words,
      options: options ?? {},
      deadlineMs,
      send: () => {
        try {
          sent = this.#client.send(words, key);
          return sent.reply;
        } catch (error) {
          return Promise.reject(error);
        }
      },
      onResolved: (reply) => {
        // In a cluster, the traffic of healthy nodes must not extend the wait for a node that hangs.
        if (!this.#client.isCluster) calls.clock.transferredBytes += sizeOf(words) + sizeOf(reply);
        const decode = (options?.decode ?? bulkBytes) as (bytes: Block, at: number, length: number) => B;
        const seen = this.#keys.received(command, reply);
        const decoded = decodeReply(seen, (bytes) => decode(new Block(bytes), 0, bytes.length));
        return options?.take === undefined ? decoded : options.take(decoded);
      },
      onRejected: (error) => {
        sent?.withdraw();
        sent = undefined;
        return failed(this.#failure(command, error));
      },
      onAbandoned: (reason) => {
        sent?.withdraw();
        if (reason !== undefined) return reason;
        const message = `The ${this.library} client received no reply to ${command} within the ${Math.round(deadlineMs)} ms that remained of its deadline.`;
        return failed(new ClientError('DEADLINE', message, { mayHaveRun: true }));
      },
    }) as Promise<R>;
  }

  #notConnected(): ClientError {
    return new ClientError('NOT_CONNECTED', `The ${this.library} client is not connected at the moment.`);
  }

  #failure(command: string, error: unknown): ClientError {
    const reply = this.#client.replyOf(error);
    if (reply === undefined) return this.#problem(command, error);
    if (reply.startsWith(`${NODE_REFUSAL} `)) {
      const message = `This ${this.library} client is connected to a Nuthatch node. To use that node, pass its URL to createCache instead of this client.`;
      return new ClientError('UNSUPPORTED_SERVER', message);
    }
    if (command === 'EVAL' && /unknown command/i.test(reply)) {
      const message =
        'The server that this client is connected to does not run Lua scripts. If it is a Nuthatch node, pass its URL to createCache instead of this client.';
      return new ClientError('UNSUPPORTED_SERVER', message);
    }
    if (REDIRECTION.test(reply)) {
      // The client has given up, usually because the target is down. One of its earlier attempts may have been executed.
      if (this.#client.isCluster) return this.#problem(command, error);
      const message = `This ${this.library} client is meant for a single server, but is connected to a cluster node. Pass a cluster client, or the URL of a node.`;
      return new ClientError('UNSUPPORTED_SERVER', message, { cause: error });
    }
    return new ReplyFailure(command, reply, reply.slice(0, reply.indexOf(' ')));
  }

  /** Converts an error that comes from the library rather than from the server. */
  #problem(command: string, error: unknown): ClientError {
    const text = textOf(error);
    const message = `${command} failed in the ${this.library} client: ${text}`;
    if (NOT_SENT.test(text)) return new ClientError('NOT_CONNECTED', message, { cause: error });
    if (TOO_MANY.test(text)) return new ClientError('OVERLOADED', message, { cause: error });
    const code = TIMED_OUT.test(text) ? 'DEADLINE' : 'CONNECTION_LOST';
    return new ClientError(code, message, { cause: error, mayHaveRun: true });
  }
}

function decodeReply<B>(reply: unknown, decode: (bytes: Uint8Array) => B): Reply<B> {
  if (Array.isArray(reply)) return reply.map((item) => decodeReply(item, decode));
  if (isUint8Array(reply)) return decode(reply);
  return (reply ?? null) as Reply<B>;
}

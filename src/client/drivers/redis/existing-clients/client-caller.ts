/**
 * Sends commands over a client of the application. The client is not changed or closed.
 *
 * While it is not ready, calls are rejected instead of queued. A call that has failed or was given up is withdrawn: the
 * client must not send it later, when a delete may have been acknowledged.
 */

import { Block } from '../../../../base/index.js';
import { bulkBytes, type Reply } from '../../../../resp/index.js';
import { isOverloaded } from '../../../batch/backpressure.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { ConnectionCallOptions } from '../../../connection/connection.js';
import { ClientError, ReplyFailure } from '../../../errors.js';
import type { TimeSource } from '../../../time.js';
import type { CommandSender } from '../../command-sender.js';
import { CallDeadlines } from './call-deadlines.js';
import { type ClientAdapter, type SentCommand, textOf } from './client-adapter.js';
import { ClientKeys, routingKey } from './client-keys.js';
import { ClientWatch } from './client-watch.js';
import { primariesOf } from './cluster-scan.js';

const DEADLINE_MS = 200;
/** The libraries' texts for commands that were not sent, or not within the time that their options allow. */
const NOT_SENT = /isn't (writeable|ready)|client is (closed|offline)/;
const TOO_MANY = /queue is full|maximum inflight/i;
const TIMED_OUT = /timed out/i;

export class ClientCaller implements CommandSender {
  readonly library: string;
  readonly keyPrefix: string;
  readonly primaries?: CommandSender['primaries'];
  /** Sends keys as they are. */
  readonly withoutPrefix: CommandSender = { call: (args, options) => this.#call(args, args, options) };
  readonly #client: ClientAdapter;
  readonly #time: TimeSource;
  readonly #deadlines: CallDeadlines;
  readonly #keys: ClientKeys;
  readonly #troubled: (key: string | Uint8Array | undefined) => void;
  #watch: ClientWatch | undefined;

  /** `troubled` is called when a call has failed that may succeed later. `key`: the one that decides its server. */
  constructor(
    client: ClientAdapter,
    time: TimeSource,
    troubled: (key: string | Uint8Array | undefined) => void = () => {},
  ) {
    this.library = client.library;
    this.#client = client;
    this.#time = time;
    this.#deadlines = new CallDeadlines(time);
    this.#keys = new ClientKeys(client.keyPrefix);
    this.keyPrefix = Buffer.from(client.keyPrefix).toString();
    this.#troubled = troubled;
    if (client.isCluster)
      this.primaries = (prefix, deadlineMs) =>
        primariesOf(this.withoutPrefix, this.#keys, prefix, deadlineMs);
  }

  /** All answers between two losses of the connection come from one server, with one clock. */
  get isOfOneServer(): boolean {
    return !this.#client.isCluster && this.#client.events !== undefined;
  }

  get isReady(): boolean {
    return this.#client.isReady;
  }

  get end(): Error | undefined {
    return this.#deadlines.end;
  }

  /** Calls `told` when the client is or becomes ready, and when it no longer is. */
  listen(told: (problem: ClientError | undefined) => void): void {
    this.#watch = new ClientWatch(this.#client, this.#time, (isReady) => {
      if (!isReady) {
        const message = `the client of ${this.library} lost its connection before the answer came`;
        this.#deadlines.fail(new ClientError('CONNECTION_LOST', message, { mayHaveRun: true }));
      }
      told(isReady ? undefined : this.#notConnected());
    });
  }

  call<B = Uint8Array, R = Reply<B>>(
    args: readonly Argument[],
    options?: ConnectionCallOptions<B, R>,
  ): Promise<R> {
    return this.#call(args, this.#keys.sent(args), options);
  }

  /** The client stays open. */
  close(): void {
    this.#watch?.close();
    this.#deadlines.close(new ClientError('CLOSED', 'the cache that used this client was closed'));
  }

  /** `words`: the arguments with the prefix of the client. */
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
      if (error.retryable && !isOverloaded(error)) this.#troubled(key);
      return error;
    };
    let sent: SentCommand;
    try {
      sent = this.#client.send(words, key);
    } catch (error) {
      return unsent(failed(this.#failure(command, error)));
    }
    return this.#deadlines.within(sent.reply, deadlineMs, {
      failed: options?.failed,
      resolved: (reply) => {
        const decode = (options?.decode ?? bulkBytes) as (bytes: Block, at: number, length: number) => B;
        const seen = this.#keys.received(command, reply);
        const decoded = decodeReply(seen, (bytes) => decode(new Block(bytes), 0, bytes.length));
        return (options?.take === undefined ? decoded : options.take(decoded)) as R;
      },
      rejected: (error) => {
        sent.withdraw();
        return failed(this.#failure(command, error));
      },
      late: (reason) => {
        sent.withdraw();
        if (reason !== undefined) return reason;
        const message = `${command} was not answered over ${this.library} within ${deadlineMs} ms`;
        return failed(new ClientError('DEADLINE', message, { mayHaveRun: true }));
      },
    });
  }

  #notConnected(): ClientError {
    return new ClientError('NOT_CONNECTED', `the client of ${this.library} has no connection at the moment`);
  }

  #failure(command: string, error: unknown): ClientError {
    const reply = this.#client.replyOf(error);
    if (reply === undefined) return this.#problem(command, error);
    if (command === 'EVAL' && /unknown command/i.test(reply)) {
      const remedy = 'if it is a Nuthatch node, give createCache its URL instead of this client';
      return new ClientError('UNSUPPORTED_SERVER', `the server of this client runs no scripts; ${remedy}`);
    }
    if (reply.startsWith('MOVED ') && !this.#client.isCluster) {
      const message = `this client of ${this.library} is for one server, and is connected to a node of a cluster; give a client for clusters, or the URL of a node`;
      return new ClientError('UNSUPPORTED_SERVER', message, { cause: error });
    }
    return new ReplyFailure(command, reply, reply.slice(0, reply.indexOf(' ')));
  }

  /** For errors of the library. */
  #problem(command: string, error: unknown): ClientError {
    const text = textOf(error);
    const message = `${command} failed over ${this.library}: ${text}`;
    if (NOT_SENT.test(text)) return new ClientError('NOT_CONNECTED', message, { cause: error });
    if (TOO_MANY.test(text)) return new ClientError('OVERLOADED', message, { cause: error });
    const code = TIMED_OUT.test(text) ? 'DEADLINE' : 'CONNECTION_LOST';
    return new ClientError(code, message, { cause: error, mayHaveRun: true });
  }
}

function decodeReply<B>(reply: unknown, decode: (bytes: Uint8Array) => B): Reply<B> {
  if (Array.isArray(reply)) return reply.map((item) => decodeReply(item, decode));
  if (reply instanceof Uint8Array) return decode(reply);
  return (reply ?? null) as Reply<B>;
}

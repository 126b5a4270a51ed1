/**
 * A connection to one Sentinel, which knows the primary of a group and reports when it changes. Unlike other
 * connections it is not made again.
 */
import { type Reply, ReplyMap } from '../../resp/index.js';
import { ClientError, ReplyFailure } from '../errors.js';
import { Connection } from './connection.js';
import type { ConnectionEvent, ServerGreeting } from './connection-event.js';
import { type ConnectionOptions, serverText } from './connection-options.js';
import type { ServerPlace } from './endpoint.js';
import { replyText } from './reply-text.js';
import { utf8Text } from './string-decoders.js';

const ANSWER_MS = 1_000;
const SWITCHED = '+switch-master';
/**
 * The Sentinel that leads a failover publishes this as soon as the new primary accepts writes. It publishes SWITCHED only
 * after it has reconfigured all other replicas, which takes a second or more.
 */
const PROMOTED = '+promoted-slave';

export type SentinelServer = ConnectionOptions & ServerPlace;

export class Sentinel {
  readonly server: SentinelServer;
  readonly #group: string;
  readonly #address: string;
  readonly #connection: Connection;
  readonly #changed: () => void;
  readonly #question: readonly string[];
  #primary: ServerPlace | undefined;
  #problem: ClientError | undefined;

  /** `changed` is called when the Sentinel has named the primary, in the order of its messages. */
  constructor(server: SentinelServer, group: string, changed: () => void) {
    this.server = server;
    this.#group = group;
    this.#address = serverText(server.host, server.port);
    this.#changed = changed;
    this.#question = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', group];
    this.#connection = new Connection({
      ...server,
      deadlineMs: ANSWER_MS,
      question: this.#question,
      onEvent: (event) => this.#happened(event),
      onPush: ([kind, channel, message]) => {
        if (kind !== 'message') return;
        if (channel === PROMOTED) this.#promoted(String(message));
        else this.#switched(String(message));
      },
    });
  }

  /** The primary that the Sentinel has named last. */
  get primary(): ServerPlace | undefined {
    return this.#primary;
  }

  get isConnected(): boolean {
    return this.#connection.state === 'ready';
  }

  /** Asks for the primary. Rejects with a ClientError, and closes, if the Sentinel does not name one. */
  async ask(): Promise<void> {
    try {
      if (this.#connection.state === 'ready') await this.#askAgain();
      else await this.#connection.ready();
      if (this.#connection.server?.mode !== 'sentinel') this.#problem = this.#notASentinel();
      else if (this.#primary === undefined) this.#problem ??= await this.#unknownGroup();
    } catch (error) {
      this.#problem ??= error as ClientError;
    }
    if (this.#problem === undefined) return;
    this.close();
    throw this.#problem;
  }

  /** The other Sentinels of the group. */
  async others(): Promise<ServerPlace[]> {
    const reply = await this.#connection.call(['SENTINEL', 'SENTINELS', this.#group], { decode: utf8Text });
    const maps = Array.isArray(reply) ? reply.filter((one) => one instanceof ReplyMap) : [];
    return maps.map(({ items }) => placeOf(items[items.indexOf('ip') + 1], items[items.indexOf('port') + 1]));
  }

  close(): void {
    this.#connection.close();
  }

  #askAgain(): Promise<void> {
    const take = (reply: Reply<string>): void => this.#answered(reply);
    return this.#connection.call(this.#question, { decode: utf8Text, take });
  }

  #happened(event: ConnectionEvent): void {
    if (event.kind === 'ready') {
      this.#answered(event.server.answer);
      // The user may be allowed to subscribe to only one of the channels.
      for (const channel of [SWITCHED, PROMOTED]) this.#connection.subscribe(channel).catch(() => {});
      // The primary may have changed before the subscription.
      this.#askAgain().catch(() => {});
    } else if (event.kind === 'broken') {
      const isRefused = event.error.code === 'AUTHENTICATION';
      this.#problem = isRefused ? this.#wrongPassword(event.error) : event.error;
      this.close();
    }
  }

  #answered(reply: ServerGreeting['answer']): void {
    if (Array.isArray(reply)) this.#named(reply);
    else if (reply instanceof ReplyFailure)
      this.#problem = unusable(
        `The Sentinel at ${this.#address} refused to name the primary (${reply.reply}).`,
      );
    else this.#primary = undefined;
  }

  /** "GROUP OLD-HOST OLD-PORT NEW-HOST NEW-PORT" */
  #switched(message: string): void {
    const [group, , , ...place] = message.split(' ');
    if (group === this.#group) this.#named(place);
  }

  /** "slave NAME NEW-HOST NEW-PORT @ GROUP OLD-HOST OLD-PORT" */
  #promoted(message: string): void {
    const [, , host, port, , group] = message.split(' ');
    if (group === this.#group) this.#named([host, port]);
  }

  #named([host, port]: readonly Reply<string>[]): void {
    this.#primary = placeOf(host, port);
    this.#changed();
  }

  async #unknownGroup(): Promise<ClientError> {
    const info = await this.#connection.call(['INFO', 'sentinel'], { decode: utf8Text });
    const text = replyText(info);
    const groups = [...text.matchAll(/^master\d+:name=([^,]+)/gm)].map(([, name]) => `'${name}'`);
    const known = groups.length === 0 ? 'no groups' : groups.join(', ');
    return unusable(
      `The Sentinel at ${this.#address} does not know the group '${this.#group}'. It monitors ${known}.`,
    );
  }

  #notASentinel(): ClientError {
    return unusable(
      `The server at ${this.#address} is not a Sentinel. Use the port of a Sentinel, or use redis:// to connect to this server directly.`,
    );
  }

  #wrongPassword(cause: ClientError): ClientError {
    const message = `The Sentinel at ${this.#address} rejected the login. Check connection.sentinel.password.`;
    return new ClientError('AUTHENTICATION', message, { cause, retryable: cause.retryable });
  }
}

function unusable(message: string): ClientError {
  return new ClientError('UNSUPPORTED_SERVER', message);
}

function placeOf(host: Reply<string> | undefined, port: Reply<string> | undefined): ServerPlace {
  return { host: String(host), port: Number(port) };
}

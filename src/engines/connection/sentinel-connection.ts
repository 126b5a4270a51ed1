/**
 * A connection to one Sentinel. It asks which server is the primary of a group, and listens for failovers. Unlike other
 * connections it does not reconnect, because `SentinelGroup` decides which Sentinel to try next.
 */
import { type Reply, ReplyMap } from '../../resp/index.js';
import { ClientError, ReplyFailure } from '../errors/errors.js';
import { Connection } from './connection.js';
import type { ConnectionEvent, ServerGreeting } from './connection-event.js';
import { type ConnectionOptions, formatAddress } from './connection-options.js';
import type { ServerPlace } from './endpoint.js';
import { replyToString } from './reply-text.js';
import { utf8Text } from './string-decoders.js';

const ANSWER_MS = 1_000;
const SWITCHED = '+switch-master';
/**
 * The Sentinel that leads a failover publishes this message as soon as the new primary accepts writes. The
 * `+switch-master` message (SWITCHED) comes a second or more later, after the Sentinel has reconfigured all other
 * replicas.
 */
const PROMOTED = '+promoted-slave';
/** A Sentinel publishes this when it has lost contact with a server or with another Sentinel. */
const DOWN = '+sdown';

export type SentinelServer = ConnectionOptions & ServerPlace;

export class SentinelConnection {
  readonly server: SentinelServer;
  readonly #group: string;
  readonly #address: string;
  readonly #connection: Connection;
  readonly #onPrimary: () => void;
  readonly #onDown: () => void;
  readonly #question: readonly string[];
  #primary: ServerPlace | undefined;
  #problem: ClientError | undefined;

  /**
   * @param onPrimary Called each time the Sentinel reports a primary, in the order in which its messages arrive.
   * @param onDown Called when the Sentinel has lost contact with a server or with another Sentinel.
   */
  constructor(server: SentinelServer, group: string, onPrimary: () => void, onDown: () => void) {
    this.#onDown = onDown;
    this.server = server;
    this.#group = group;
    this.#address = formatAddress(server.host, server.port);
    this.#onPrimary = onPrimary;
    this.#question = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', group];
    this.#connection = new Connection({
      ...server,
      deadlineMs: ANSWER_MS,
      question: this.#question,
      onEvent: (event) => this.#onEvent(event),
      onPush: ([kind, channel, message]) => {
        if (kind !== 'message') return;
        if (channel === PROMOTED) this.#onPromoted(String(message));
        else if (channel === DOWN) this.#onDown();
        else this.#onSwitched(String(message));
      },
    });
  }

  /** The primary that the Sentinel reported most recently. */
  get primary(): ServerPlace | undefined {
    return this.#primary;
  }

  get isConnected(): boolean {
    return this.#connection.state === 'ready';
  }

  /**
   * Asks the Sentinel for the primary. If the Sentinel reports no primary, this method closes the connection and
   * rejects with a ClientError.
   */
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

  /** Asks for the addresses of the other Sentinels that monitor the group. */
  async others(): Promise<ServerPlace[]> {
    const reply = await this.#connection.call(['SENTINEL', 'SENTINELS', this.#group], { decode: utf8Text });
    const maps = Array.isArray(reply) ? reply.filter((one) => one instanceof ReplyMap) : [];
    return maps.map(({ items }) => placeOf(items[items.indexOf('ip') + 1], items[items.indexOf('port') + 1]));
  }

  /**
   * Resolves to true if the Sentinel reaches enough of the others to be sure of noticing a failover. One that denies the question is
   * trusted, and one that does not reply is not.
   */
  hasQuorum(): Promise<boolean> {
    return this.#connection.call(['SENTINEL', 'CKQUORUM', this.#group]).then(
      () => true,
      (error) => error instanceof ReplyFailure && error.replyCode !== 'NOQUORUM',
    );
  }

  close(): void {
    this.#connection.close();
  }

  #askAgain(): Promise<void> {
    const take = (reply: Reply<string>): void => this.#onReply(reply);
    return this.#connection.call(this.#question, { decode: utf8Text, take });
  }

  #onEvent(event: ConnectionEvent): void {
    if (event.kind === 'ready') {
      this.#onReply(event.server.answer);
      // Subscribe to each channel separately and ignore errors, because an ACL may allow only some of them.
      for (const channel of [SWITCHED, PROMOTED, DOWN]) this.#connection.subscribe(channel).catch(() => {});
      // Ask again, because the primary may have changed before the subscriptions took effect.
      this.#askAgain().catch(() => {});
    } else if (event.kind === 'broken') {
      const isRefused = event.error.code === 'AUTHENTICATION';
      this.#problem = isRefused ? this.#wrongPassword(event.error) : event.error;
      this.close();
    }
  }

  #onReply(reply: ServerGreeting['answer']): void {
    if (Array.isArray(reply)) this.#setPrimary(reply);
    else if (reply instanceof ReplyFailure)
      this.#problem = unusable(
        `The Sentinel at ${this.#address} refused to name the primary (${reply.reply}).`,
      );
    else this.#primary = undefined;
  }

  /** Handles a SWITCHED message, which has the form "GROUP OLD-HOST OLD-PORT NEW-HOST NEW-PORT". */
  #onSwitched(message: string): void {
    const [group, , , ...place] = message.split(' ');
    if (group === this.#group) this.#setPrimary(place);
  }

  /** Handles a PROMOTED message, which has the form "slave NAME NEW-HOST NEW-PORT @ GROUP OLD-HOST OLD-PORT". */
  #onPromoted(message: string): void {
    const [, , host, port, , group] = message.split(' ');
    if (group === this.#group) this.#setPrimary([host, port]);
  }

  #setPrimary([host, port]: readonly Reply<string>[]): void {
    this.#primary = placeOf(host, port);
    this.#onPrimary();
  }

  async #unknownGroup(): Promise<ClientError> {
    const info = await this.#connection.call(['INFO', 'sentinel'], { decode: utf8Text });
    const text = replyToString(info);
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

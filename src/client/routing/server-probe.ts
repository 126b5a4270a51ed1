/**
 * Asks one server what it is, reports that to `Discovery`, and yields the driver for it if it is a standalone server.
 * While there is no driver, calls are rejected with NOT_CONNECTED.
 *
 * The probe sends INFO together with the handshake of a connection, and the driver then takes over that connection, so
 * asking costs no extra round trip. A server that cannot answer yet is asked again after RETRY_MS. It is also asked again
 * whenever the driver has reconnected, because a different kind of server may have taken over the address.
 */
import { Connection } from '../connection/connection.js';
import type { ConnectionEvent, ServerGreeting } from '../connection/connection-event.js';
import { connectionDefaults } from '../connection/connection-options.js';
import { utf8Text } from '../connection/string-decoders.js';
import { addressOf, type DriverServer } from '../drivers/driver-connection.js';
import type { Engine, EngineListener, EngineOptions } from '../drivers/engine.js';
import { forwardingListener, mayUseNearCache } from '../drivers/engine.js';
import { NuthatchDriver } from '../drivers/nuthatch/nuthatch-driver.js';
import { createRedisDriver } from '../drivers/redis/connect-redis.js';
import { ClientError, ReplyFailure } from '../errors.js';
import { SharedWait } from '../shared-wait.js';
import { hostTime, type Timer } from '../time.js';
import { type EngineSource, RejectingEngine } from './engine-source.js';
import {
  type DriverFactory,
  type FoundServer,
  OLDEST_REDIS,
  parseServerInfo,
  type ServerKind,
  serverKindOf,
} from './server-kind.js';

const RETRY_MS = 1_000;
const INFO = ['INFO', 'server'] as const;

export interface ServerProbeHooks {
  /** Called with each answer of the server, before a driver is created for it. */
  readonly onFound?: (found: FoundServer) => void;
  /** Called when a driver has been created, and with undefined when it has been dropped for another server. */
  readonly onDriverChanged?: (driver: Engine | undefined) => void;
  /** Creates the driver for Redis and Valkey instead of the built-in function. */
  readonly createRedisDriver?: DriverFactory;
}

export class ServerProbe implements EngineSource {
  readonly #server: DriverServer;
  readonly #options: EngineOptions;
  readonly #listener: EngineListener;
  readonly #hooks: ServerProbeHooks;
  readonly #node: number;
  #driver: Engine | undefined;
  /** The server that `#driver` was created for. */
  #found: FoundServer | undefined;
  /** Gets the calls while there is no driver. */
  #noDriver: RejectingEngine;
  /** The connection over which the server is being asked. */
  #connection: Connection | undefined;
  #retryTimer: Timer | undefined;
  readonly #answer = new SharedWait();
  /** Set if the server has answered, but cannot be used. */
  #refusal: ClientError | undefined;
  #isClosed = false;

  constructor(
    server: DriverServer,
    options: EngineOptions,
    listener: EngineListener,
    hooks: ServerProbeHooks = {},
  ) {
    this.#server = server;
    this.#options = options;
    this.#listener = listener;
    this.#hooks = hooks;
    this.#node = options.node ?? 0;
    this.#noDriver = this.#rejecting(
      new ClientError('NOT_CONNECTED', `Still connecting to ${addressOf(server)}.`),
    );
    this.#connect();
  }

  get engine(): Engine {
    return this.#driver ?? this.#noDriver;
  }

  async ready(): Promise<void> {
    if (this.#driver === undefined) {
      if (this.#isClosed) throw this.#noDriver.error;
      // The reply to INFO arrives with the handshake, so the wait for it has to begin before the connection is ready.
      const answer = this.#answer.promise;
      answer.catch(() => {});
      await this.#connection?.ready().catch((error: ClientError) => {
        throw explainDatabaseError(error, this.#server);
      });
      if (this.#refusal !== undefined) throw this.#refusal;
      if (this.#driver === undefined) await answer;
    }
    await this.#driver?.ready();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const error = new ClientError('CLOSED', `The connection to ${addressOf(this.#server)} was closed.`);
    this.#noDriver = this.#rejecting(error);
    this.#retryTimer?.cancel();
    this.#connection?.close();
    this.#driver?.close();
    this.#answer.end(error);
  }

  /** Opens a connection whose handshake includes INFO. */
  #connect(): void {
    if (this.#isClosed || this.#connection !== undefined) return;
    const connection = new Connection({
      ...this.#server,
      question: INFO,
      onReached: () => this.#listener.onSocketConnected?.(),
      onEvent: (event) => this.#onConnectionEvent(connection, event),
    });
    this.#connection = connection;
    connection.connect();
  }

  #onConnectionEvent(connection: Connection, event: ConnectionEvent): void {
    this.#retryTimer?.cancel();
    this.#refusal = undefined;
    if (event.kind === 'ready') this.#onInfo(event.server.answer, connection, event.server);
    // If there is a driver, it reports the problem itself.
    else if (event.kind === 'broken' && this.#driver === undefined) {
      this.#reportProblem(explainDatabaseError(event.error, this.#server));
      this.#answer.end(this.#noDriver.error);
    }
  }

  /** Sends INFO again over the same connection, after a pause. */
  #askAgainLater(connection: Connection, greeting: ServerGreeting): void {
    const { time = hostTime, connectDeadlineMs = connectionDefaults.connectDeadlineMs } = this.#server;
    const onOutcome = (info: unknown): void => this.#onInfo(info, connection, greeting);
    const ask = (): void => {
      connection.call(INFO, { decode: utf8Text, deadlineMs: connectDeadlineMs }).then(onOutcome, onOutcome);
    };
    this.#retryTimer = time.later(ask, RETRY_MS, false);
  }

  /** `info` is the reply to INFO, or the error of that call. */
  #onInfo(info: unknown, connection: Connection, greeting: ServerGreeting): void {
    // A Nuthatch node lets every user call INFO, so a server that forbids it is Redis or Valkey.
    if (info instanceof ReplyFailure && info.replyCode === 'NOPERM') {
      const { server, version, mode } = greeting;
      this.#onFound({ kind: server === 'valkey' ? 'valkey' : 'redis', version, mode }, connection, greeting);
      return;
    }
    if (!(info instanceof ClientError)) {
      this.#onFound(parseServerInfo(info, greeting.mode), connection, greeting);
      return;
    }
    if (this.#isClosed || connection.state !== 'ready') return;
    this.#askAgainLater(connection, greeting);
    this.#reportProblem(info);
    this.#answer.end(info);
  }

  #onFound(found: FoundServer, connection: Connection, greeting: ServerGreeting): void {
    if (this.#isClosed) return;
    this.#hooks.onFound?.(found);
    // Discovery closes the probe once it knows that all servers belong to one cluster.
    if (this.#isClosed) return;
    const kind = serverKindOf(found);
    if (kind === 'nuthatch' || kind === 'redis') {
      this.#connection = undefined;
      this.#refusal = undefined;
      if (!isSameServer(this.#found, found)) {
        this.#dropDriver();
        this.#found = found;
        this.#driver = this.#createDriver(found, connection);
        this.#hooks.onDriverChanged?.(this.#driver);
      }
      connection.close();
      this.#answer.end();
      return;
    }
    // The connection stays open. When it breaks, another server may have taken over the address, and is asked.
    if (kind === 'nuthatch-cluster' && found.clusterId === undefined)
      this.#askAgainLater(connection, greeting);
    this.#refusal = unsupportedServer(kind, found, this.#server);
    this.#dropDriver();
    this.#reportProblem(this.#refusal);
    this.#answer.end(this.#refusal);
  }

  #createDriver(found: FoundServer, predecessor: Connection): Engine {
    const server = { ...this.#server, predecessor };
    let wasConnected = false;
    const listener = forwardingListener(this.#listener, (problem, node, address) => {
      this.#listener.onReachability(problem, node, address);
      if (problem !== undefined) return;
      if (wasConnected) this.#connect();
      wasConnected = true;
    });
    if (found.kind === 'nuthatch') return new NuthatchDriver(server, this.#options, listener, found);
    return (this.#hooks.createRedisDriver ?? createRedisDriver)(server, this.#options, listener, found);
  }

  #dropDriver(): void {
    if (this.#driver === undefined) return;
    this.#driver.close();
    this.#driver = undefined;
    this.#found = undefined;
    this.#hooks.onDriverChanged?.(undefined);
    if (!mayUseNearCache(this.#options)) return;
    // The server no longer reports changes of the keys that were read over the closed connection.
    this.#listener.onUntrusted(this.#node);
    this.#listener.onReadLeasesOffered?.(false, this.#node);
  }

  #reportProblem(cause: ClientError): void {
    const address = addressOf(this.#server);
    const message = `Not connected to ${address}. ${cause.message}`;
    this.#noDriver = this.#rejecting(new ClientError('NOT_CONNECTED', message, { cause }));
    if (this.#driver === undefined) this.#listener.onReachability(cause, this.#node, address);
  }

  #rejecting(error: ClientError): RejectingEngine {
    const description = `a server at ${addressOf(this.#server)}`;
    return new RejectingEngine(error, { description, nodeOf: () => this.#node, homeOf: () => this.#node });
  }
}

function isSameServer(known: FoundServer | undefined, { kind, mode, version }: FoundServer): boolean {
  return known?.kind === kind && known.mode === mode && known.version === version;
}

function unsupportedServer(
  kind: Exclude<ServerKind, 'nuthatch' | 'redis'>,
  found: FoundServer,
  server: DriverServer,
): ClientError {
  const running = `The server at ${addressOf(server)} runs ${found.kind} ${found.version}`;
  const message =
    kind === 'sentinel'
      ? `${running} as a Sentinel, which stores no keys. Use a URL of the form redis+sentinel://HOST:PORT/GROUP.`
      : kind === 'old-redis'
        ? `${running}, which is too old. Upgrade to Redis ${OLDEST_REDIS.join('.')} or later.`
        : `${running} as a node of a cluster, but a standalone server is expected there.`;
  return new ClientError('UNSUPPORTED_SERVER', message);
}

/** If the URL names a database, a node of a Redis Cluster refuses the handshake before it can say what it is. */
function explainDatabaseError(error: ClientError, server: DriverServer): ClientError {
  const { database = 0 } = server;
  if (database === 0 || !error.message.includes('not allowed in cluster mode')) return error;
  const message = `The server at ${addressOf(server)} is a node of a Redis Cluster, which has only database 0. Remove /${database} from the URL, and use the option \`prefix\` to keep caches apart.`;
  return new ClientError('UNSUPPORTED_SERVER', message, { cause: error });
}

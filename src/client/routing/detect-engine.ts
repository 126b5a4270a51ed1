/**
 * The engine for one server of unknown kind: it asks the server with INFO, and makes the engine that server-kind.ts
 * names. Then the host calls that engine directly, or this one passes calls on to it. Earlier calls are rejected with
 * NOT_CONNECTED.
 *
 * INFO is sent with the handshake of a connection, which the engine takes over. A server that cannot answer yet is
 * asked again after RETRY_MS. It is also asked after each reconnect, over a connection of its own, since another kind
 * of server may have its address.
 */

import { Connection } from '../connection/connection.js';
import type { ConnectionEvent, ServerGreeting } from '../connection/connection-event.js';
import { connectionDefaults } from '../connection/connection-options.js';
import { utf8Text } from '../connection/string-decoders.js';
import { addressOf, type DriverServer } from '../drivers/driver-connection.js';
import type { Engine, EngineListener, EngineOptions, ReadHandler, ReadMode } from '../drivers/engine.js';
import { forwardingListener, handleRead, mayUseNearCache } from '../drivers/engine.js';
import { NuthatchDriver } from '../drivers/nuthatch/nuthatch-driver.js';
import { ClientError, ReplyFailure } from '../errors.js';
import { SharedWait } from '../shared-wait.js';
import { hostTime, type Timer } from '../time.js';
import { DelegatingEngine, type EngineCall } from './delegating-engine.js';
import {
  chooseEngine,
  type EngineMakers,
  type FoundServer,
  foundServer,
  isClusterChoice,
} from './server-kind.js';

const RETRY_MS = 1_000;
const INFO = ['INFO', 'server'] as const;

export class DetectEngine extends DelegatingEngine {
  readonly #server: DriverServer;
  readonly #options: EngineOptions;
  readonly #host: EngineListener;
  readonly #makers: EngineMakers;
  #engine: Engine | undefined;
  #found: FoundServer | undefined;
  /** For INFO. */
  #probe: Connection | undefined;
  #retry: Timer | undefined;
  readonly #answer = new SharedWait();
  /** While there is no engine. */
  #absence: ClientError;
  /** The server has answered, and cannot be used. */
  #refusal: ClientError | undefined;
  #isClosed = false;

  constructor(server: DriverServer, options: EngineOptions, host: EngineListener, makers: EngineMakers) {
    super();
    this.#server = server;
    this.#options = options;
    this.#host = host;
    this.#makers = makers;
    this.#absence = notConnected(server, 'it is being made');
    this.#ask();
  }

  get description(): string {
    return this.#engine?.description ?? `a server at ${addressOf(this.#server)}`;
  }

  nodeOf(): number {
    return this.#options.node ?? 0;
  }

  homeOf(): number {
    return this.nodeOf();
  }

  async ready(): Promise<void> {
    if (this.#engine === undefined) {
      if (this.#isClosed) throw this.#absence;
      // The answer to INFO comes with the greeting.
      const answer = this.#answer.promise;
      answer.catch(() => {});
      await this.#probe?.ready().catch((error: ClientError) => {
        throw explained(error, this.#server);
      });
      if (this.#refusal !== undefined) throw this.#refusal;
      if (this.#engine === undefined) await answer;
    }
    await this.#engine?.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    return this.#engine === undefined
      ? handleRead(Promise.reject(this.#absence), reading)
      : this.#engine.read(key, mode, deadlineMs, reading);
  }

  protected pass<T>(_key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return this.#engine === undefined ? Promise.reject(this.#absence) : call(this.#engine, deadlineMs);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#absence = new ClientError('CLOSED', `the connection to ${addressOf(this.#server)} was closed`);
    this.#retry?.cancel();
    this.#probe?.close();
    this.#engine?.close();
    this.#answer.end(this.#absence);
  }

  #ask(): void {
    if (this.#isClosed || this.#probe !== undefined) return;
    const probe = new Connection({
      ...this.#server,
      question: INFO,
      onReached: () => this.#host.onSocketConnected?.(),
      onEvent: (event) => this.#probed(probe, event),
    });
    this.#probe = probe;
    probe.connect();
  }

  #probed(probe: Connection, event: ConnectionEvent): void {
    this.#retry?.cancel();
    this.#refusal = undefined;
    if (event.kind === 'ready') this.#heard(event.server.answer, probe, event.server);
    // The engine reports the problem itself.
    else if (event.kind === 'broken' && this.#engine === undefined) {
      this.#unknown(explained(event.error, this.#server));
      this.#answer.end(this.#absence);
    }
  }

  /** Asks again over the same connection. */
  #inquire(probe: Connection, server: ServerGreeting): void {
    const deadlineMs = this.#server.connectDeadlineMs ?? connectionDefaults.connectDeadlineMs;
    probe.call(INFO, { decode: utf8Text, deadlineMs }).then(
      (info) => this.#heard(info, probe, server),
      (error: ClientError) => this.#heard(error, probe, server),
    );
  }

  #inquireLater(probe: Connection, server: ServerGreeting): void {
    const { time = hostTime } = this.#server;
    this.#retry = time.later(() => this.#inquire(probe, server), RETRY_MS, false);
  }

  #heard(info: unknown, probe: Connection, server: ServerGreeting): void {
    // A Nuthatch node lets every user call INFO.
    if (info instanceof ReplyFailure && info.replyCode === 'NOPERM') {
      const { server: name, version, mode } = server;
      this.#answered({ kind: name === 'valkey' ? 'valkey' : 'redis', version, mode }, probe, server);
      return;
    }
    if (!(info instanceof ClientError)) {
      this.#answered(foundServer(info, server.mode), probe, server);
      return;
    }
    if (this.#isClosed || probe.state !== 'ready') return;
    this.#inquireLater(probe, server);
    this.#unknown(info);
    this.#answer.end(info);
  }

  #unknown(error: ClientError): void {
    this.#absence = notConnected(this.#server, error.message, error);
    if (this.#engine === undefined) this.#host.onReachability(error, this.nodeOf(), addressOf(this.#server));
  }

  #answered(found: FoundServer, probe: Connection, server: ServerGreeting): void {
    if (this.#isClosed) return;
    this.#makers.found?.(this.nodeOf(), found);
    // It may have closed this engine.
    if (this.#isClosed) return;
    const choice = chooseEngine(found);
    if (choice === 'nuthatch' || choice === 'redis') {
      this.#probe = undefined;
      this.#refusal = undefined;
      const { kind, mode, version } = this.#found ?? {};
      if (kind !== found.kind || mode !== found.mode || version !== found.version) {
        this.#leave();
        this.#found = found;
        this.#engine = this.#make(found, choice, probe);
        this.#host.redirected?.(this.#engine);
      }
      probe.close();
      this.#answer.end();
      return;
    }
    // It stays open: if it breaks, another server may have the address.
    const isOfCluster = isClusterChoice(choice);
    if (choice === 'nuthatch-cluster' && found.clusterId === undefined) this.#inquireLater(probe, server);
    const why = isOfCluster ? ', a node of a cluster; give a server that stands alone' : choice.refused;
    const message = `${addressOf(this.#server)} is ${found.kind} ${found.version}${why}`;
    this.#refusal = new ClientError('UNSUPPORTED_SERVER', message);
    this.#leave();
    this.#unknown(this.#refusal);
    this.#answer.end(this.#refusal);
  }

  #leave(): void {
    if (this.#engine === undefined) return;
    this.#engine.close();
    this.#engine = undefined;
    this.#found = undefined;
    this.#host.redirected?.(this);
    // Changes of what was read over the closed connection are not reported.
    if (!mayUseNearCache(this.#options)) return;
    this.#host.onUntrusted(this.nodeOf());
    this.#host.onReadLeasesOffered?.(false, this.nodeOf());
  }

  #make(found: FoundServer, choice: 'nuthatch' | 'redis', predecessor: Connection): Engine {
    const server = { ...this.#server, predecessor };
    let wasReady = false;
    const host = forwardingListener(this.#host, (problem, node, address) => {
      this.#host.onReachability(problem, node, address);
      if (problem !== undefined) return;
      if (wasReady) this.#ask();
      wasReady = true;
    });
    return choice === 'nuthatch'
      ? new NuthatchDriver(server, this.#options, host, found)
      : this.#makers.redis(server, this.#options, host, found);
  }
}

/** A node of a Redis Cluster refuses the connection before it has said what it is. */
function explained(error: ClientError, server: DriverServer): ClientError {
  const { database = 0 } = server;
  if (database === 0 || !error.message.includes('not allowed in cluster mode')) return error;
  const message = `${addressOf(server)} is a node of a Redis Cluster, which has only database 0: leave /${database} out of the URL, and tell caches apart by prefix`;
  return new ClientError('UNSUPPORTED_SERVER', message, { cause: error });
}

function notConnected(server: DriverServer, why: string, cause?: unknown): ClientError {
  const message = `there is no connection to ${addressOf(server)}: ${why}`;
  return new ClientError('NOT_CONNECTED', message, { cause });
}

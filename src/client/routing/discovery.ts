/**
 * The engine for servers of which only addresses are known. Each server is asked what it is. Then all calls go to one
 * engine:
 *
 *   standalone servers                         `makeStandalone`: one server, or a ring of several
 *   nodes of one cluster                       `makeCluster`, with these servers as seeds
 *   a mixture, or nodes of several clusters    none: UNSUPPORTED_SERVER
 *
 * All servers are asked, whatever the first answers, so that all processes with the same list use the same engine. If
 * one used a ring and the others a cluster, it would delete keys in the wrong places.
 */

import type { Engine, EngineCluster, EngineListener, ReadHandler, ReadMode } from '../drivers/engine.js';
import { forwardingListener, handleRead } from '../drivers/engine.js';
import { ClientError } from '../errors.js';
import { SharedWait } from '../shared-wait.js';
import type { TimeSource } from '../time.js';
import type { EngineCall } from './delegating-engine.js';
import { type ClusterChoice, chooseEngine, type FoundServer, isClusterChoice } from './server-kind.js';
import { StartingEngine } from './starting-engine.js';

export type ServerFound = (index: number, found: FoundServer) => void;

export interface ServersEngineOptions {
  /** For messages. */
  readonly servers: readonly string[];
  readonly time: TimeSource;
  readonly tracks: boolean;
  /** The home of a key is the index of its server. */
  readonly makeStandalone: (host: EngineListener, found: ServerFound) => Engine;
  readonly makeCluster: (host: EngineListener, found: FoundServer) => Engine;
}

type Kind = 'standalone' | ClusterChoice;

const clusterNames: readonly (readonly [ClusterChoice, string])[] = [
  ['nuthatch-cluster', 'Nuthatch'],
  ['redis-cluster', 'Redis or Valkey'],
];

export class ServersEngine extends StartingEngine {
  readonly #options: ServersEngineOptions;
  readonly #host: EngineListener;
  readonly #standalone: Engine;
  #cluster: Engine | undefined;
  #chosen: Kind = 'standalone';
  #refusal: ClientError | undefined;
  /** By index; undefined until the server has answered. */
  readonly #kinds: (Kind | undefined)[];
  readonly #clusterIds: (string | undefined)[];
  readonly #unreachable = new Set<number>();
  readonly #choice = new SharedWait();
  #isClosed = false;

  constructor(options: ServersEngineOptions, host: EngineListener) {
    super(options.time);
    this.#options = options;
    this.#host = host;
    this.#kinds = options.servers.map(() => undefined);
    this.#clusterIds = options.servers.map(() => undefined);
    const standaloneHost = forwardingListener(host, (problem, home, server) =>
      this.#standaloneReached(problem, home, server),
    );
    const reached = (): void => this.startup.reached();
    this.#standalone = options.makeStandalone(
      { ...standaloneHost, onSocketConnected: reached },
      (index, found) => this.#found(index, found),
    );
  }

  get description(): string {
    return this.#engine.description;
  }

  get cluster(): EngineCluster | undefined {
    return this.#engine.cluster;
  }

  nodeOf(key: string): number {
    return this.#engine.nodeOf(key);
  }

  homeOf(key: string): number {
    // The same for every choice, so that pending invalidations are found again.
    return this.#standalone.homeOf(key);
  }

  async ready(): Promise<void> {
    for (;;) {
      if (this.#refusal !== undefined) throw this.#refusal;
      const engine = this.#engine;
      try {
        await Promise.race([engine.ready(), this.#choice.promise]);
      } catch (error) {
        if (engine === this.#engine && this.#refusal === undefined) throw error;
      }
      if (engine === this.#engine && this.#refusal === undefined) return;
    }
  }

  protected readNow<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    if (this.#refusal !== undefined) return handleRead(Promise.reject(this.#refusal), reading);
    return this.#engine.read(key, mode, deadlineMs, reading);
  }

  protected passNow<T>(_key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal);
    return call(this.#engine, deadlineMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#standalone.close();
    this.#cluster?.close();
    this.startup.over();
  }

  get #engine(): Engine {
    return this.#cluster ?? this.#standalone;
  }

  #found(index: number, found: FoundServer): void {
    if (this.#isClosed) return;
    const choice = chooseEngine(found);
    const kind = isClusterChoice(choice) ? choice : 'standalone';
    const isKnown = this.#kinds[index] === kind && this.#clusterIds[index] === found.clusterId;
    this.#kinds[index] = kind;
    this.#clusterIds[index] = found.clusterId;
    if (isKnown) return;
    const problem = this.#mixture();
    if (problem !== undefined) this.#refuse(problem);
    else {
      this.#choose(kind, found);
      this.#reportAll(undefined);
    }
    this.startup.over();
    // The cluster's engine asks the servers from now on.
    if (problem === undefined && this.#kinds.every((_, at) => this.#isOfKnownCluster(at)))
      this.#standalone.close();
  }

  #isOfKnownCluster(index: number): boolean {
    const kind = this.#kinds[index];
    if (kind !== 'nuthatch-cluster') return kind === 'redis-cluster';
    return this.#kinds.length === 1 || this.#clusterIds[index] !== undefined;
  }

  #mixture(): string | undefined {
    const where = (isMeant: (index: number) => boolean): string =>
      this.#options.servers.filter((_, index) => isMeant(index)).join(', ');
    for (const [kind, name] of clusterNames) {
      const inside = where((index) => this.#kinds[index] === kind);
      const others = where((index) => this.#kinds[index] !== undefined && this.#kinds[index] !== kind);
      if (inside !== '' && others !== '')
        return `${inside} is of a ${name} cluster, and ${others} is not; name nodes of one cluster only, or standalone nodes only`;
    }
    const ids = [...new Set(this.#clusterIds.filter((id) => id !== undefined))];
    if (ids.length < 2) return undefined;
    const groups = ids.map((id) => `${where((index) => this.#clusterIds[index] === id)} of ${id}`);
    return `these are nodes of several Nuthatch clusters: ${groups.join(', ')}; name nodes of one cluster only`;
  }

  #choose(kind: Kind, found: FoundServer): void {
    const wasRefused = this.#refusal !== undefined;
    this.#refusal = undefined;
    if (kind === this.#chosen && !wasRefused) return;
    if (kind !== this.#chosen) this.#leaveCluster();
    this.#chosen = kind;
    if (kind !== 'standalone') {
      const host = forwardingListener(this.#host, (problem, _, server) => this.#reportAll(problem, server));
      this.#cluster ??= this.#options.makeCluster(host, found);
    }
    this.#choice.end();
  }

  #refuse(message: string): void {
    this.#refusal = new ClientError('UNSUPPORTED_SERVER', message);
    this.#leaveCluster();
    // Changes of near values are not reported any more.
    if (this.#options.tracks) this.#host.onInvalidated(undefined, 0);
    this.#reportAll(this.#refusal);
    this.#choice.end();
  }

  #leaveCluster(): void {
    this.#cluster?.close();
    this.#cluster = undefined;
    this.#chosen = 'standalone';
  }

  /** A pending invalidation may have any home. */
  #reportAll(problem: Error | undefined, server?: string): void {
    for (const home of this.#kinds.keys()) this.#host.onReachability(problem, home, server);
  }

  #standaloneReached(problem: Error | undefined, home: number, server: string | undefined): void {
    if (this.#cluster !== undefined || this.#refusal !== undefined) return;
    this.#unreachable.add(home);
    if (this.#unreachable.size === this.#kinds.length) this.startup.over();
    const isKnown = this.#kinds.some((kind) => kind !== undefined);
    // Until one server has answered, or all have failed, there is nothing to report.
    if (isKnown || this.#unreachable.size === this.#kinds.length)
      this.#host.onReachability(problem, home, isKnown ? server : undefined);
  }
}

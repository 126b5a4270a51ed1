/**
 * Finds out what kind of servers are at the configured addresses, and provides the matching router:
 *
 *   one standalone server                       its ServerNode
 *   several standalone servers                  a RingRouter
 *   nodes of one cluster                        a ClusterRouter, which uses the addresses as seeds
 *   a mixture, or nodes of several clusters     no router: calls are rejected with UNSUPPORTED_SERVER
 *
 * Each address has a ServerProbe. Every server is probed, regardless of the first reply, so that all processes with the
 * same list of addresses choose the same router. If one process used a ring while the others used a cluster, that
 * process would delete keys on the wrong servers. The router is chosen again when a probe finds a different kind of
 * server at its address. The probes of a cluster are closed, and start again if another kind of server replaces it.
 *
 * Calls wait until the first server has replied. With a cluster, they also wait until the topology is known
 * (startup-wait.ts).
 */

import type { RandomSource } from '../../base/index.js';
import type { Interest } from '../changes/change-stream.js';
import type { TranslateAddress } from '../connection/nat-map.js';
import { addressOf, type DriverServer } from '../drivers/driver-connection.js';
import type { FoundServer } from '../drivers/driver-factory.js';
import type { Engine, EngineListener, EngineOptions } from '../drivers/engine.js';
import { forwardingListener } from '../drivers/engine.js';
import { ClientError } from '../errors/errors.js';
import type { FeedServers } from '../feeds/feed-servers.js';
import { SharedWait } from '../promises/shared-wait.js';
import type { Timer, TimeSource } from '../time/time-source.js';
import { ClusterRouter } from './cluster/cluster-router.js';
import type { ReadsFrom } from './cluster/cluster-routes.pure.js';
import { nuthatchClusterKind } from './cluster/nuthatch-cluster.js';
import { redisClusterKind } from './cluster/redis/redis-cluster.js';
import { type EngineSource, RejectingEngine } from './engine-source.js';
import type { RingNode } from './ring/ring-nodes.pure.js';
import { RingRouter } from './ring/ring-router.js';
import { type ClusterServerKind, isClusterKind, serverKindOf } from './server-kind.js';
import { ServerNode } from './server-node.js';
import { ServerProbe, unsupportedServer } from './server-probe.js';
import { StartupWait, WaitingEngine } from './startup-wait.js';

export interface DiscoveryOptions extends EngineOptions {
  /** The configured servers. If `ring` is set, they must be sorted by id, because a ring numbers its nodes that way. */
  readonly servers: readonly DriverServer[];
  /** The ids and weights of the servers, if the application passed a list. */
  readonly ring?: readonly RingNode[] | undefined;
  readonly reads: ReadsFrom;
  /** Translates the addresses of the nodes if the servers turn out to be a cluster. */
  readonly translate?: TranslateAddress | undefined;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** Receives the list of primaries if the servers turn out to be a cluster. */
  readonly feedServers?: FeedServers;
}

type Deployment = 'standalone' | ClusterServerKind;

/** What a probe has found out about one of the configured servers. */
interface Finding {
  /** The error for a node that is too old. Such a node counts as standalone, so that its probe refuses it. */
  readonly tooOld: ClientError | undefined;
  readonly deployment: Deployment;
  readonly clusterId: string | undefined;
}

/** How often servers that cannot be used together are probed on new connections. */
const CONFLICT_PROBE_MS = 2_000;

const productNames: readonly (readonly [ClusterServerKind, string])[] = [
  ['nuthatch-cluster', 'Nuthatch'],
  ['redis-cluster', 'Redis or Valkey'],
];

export class Discovery implements EngineSource {
  readonly #options: DiscoveryOptions;
  readonly #listener: EngineListener;
  readonly #startup: StartupWait;
  readonly #waiting: WaitingEngine;
  /**
   * The router for standalone servers. It is created before the kind of the servers is known, because its nodes own the
   * probes.
   */
  #standalone: Engine;
  #isProbing = true;
  #cluster: { readonly kind: ClusterServerKind; readonly router: ClusterRouter } | undefined;
  /** The engine that rejects all calls while the configured servers cannot be used together. */
  #refusal: RejectingEngine | undefined;
  /** The latest finding for each server, or undefined if the server has not replied yet. */
  readonly #findings: (Finding | undefined)[];
  /** The servers whose first attempt to connect has succeeded or failed. */
  readonly #attempted = new Set<number>();
  readonly #probes: ServerProbe[] = [];
  readonly #routerChanged = new SharedWait();
  #conflictTimer: Timer | undefined;
  #isClosed = false;

  constructor(options: DiscoveryOptions, listener: EngineListener) {
    this.#options = options;
    this.#listener = listener;
    this.#findings = options.servers.map(() => undefined);
    this.#startup = new StartupWait(options.time);
    const router = (): Engine => this.#router();
    this.#waiting = new WaitingEngine(
      {
        get engine() {
          return router();
        },
        ready: () => this.ready(),
        close: () => this.close(),
      },
      this.#startup,
    );
    this.#standalone = this.#createStandaloneRouter();
  }

  get engine(): Engine {
    return this.#startup.isWaiting ? this.#waiting : this.#router();
  }

  async ready(): Promise<void> {
    for (;;) {
      const router = this.#router();
      try {
        await Promise.race([router.ready(), this.#routerChanged.promise]);
      } catch (error) {
        if (router === this.#router()) throw error;
      }
      if (router === this.#router()) return;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#conflictTimer?.cancel();
    this.#standalone.close();
    this.#cluster?.router.close();
    this.#startup.end();
  }

  #router(): Engine {
    return this.#refusal ?? this.#cluster?.router ?? this.#standalone;
  }

  #createStandaloneRouter(): Engine {
    const { servers, ring, time, random } = this.#options;
    const listener: EngineListener = {
      ...forwardingListener(this.#listener, (problem, home, server) =>
        this.#onStandaloneReachability(problem, home, server),
      ),
      onSocketConnected: () => this.#startup.onSocketConnected(),
    };
    const probe = (node: number, nodeListener: EngineListener): ServerProbe => {
      this.#probes[node] = new ServerProbe(
        servers[node],
        { ...this.#options, node, isOfRing: servers.length > 1 },
        nodeListener,
        {
          onFound: (found) => this.#onFound(node, found),
        },
      );
      return this.#probes[node];
    };
    if (ring === undefined) return new ServerNode((inner) => probe(0, inner), listener, { time, random });
    return new RingRouter(
      {
        nodes: ring,
        connect: (_id, node, inner) => probe(node, inner),
        time,
        random,
        barriers: this.#options.barriers,
      },
      listener,
    );
  }

  #createClusterRouter(found: FoundServer): ClusterRouter {
    const { kind: product } = found;
    const { servers: seeds, reads } = this.#options;
    const kind = product === 'nuthatch' ? nuthatchClusterKind : redisClusterKind(product, reads);
    // Every router must assign a key to the same invalidation queue (its home), so that pending invalidations survive a
    // change of router.
    const homeOf = (key: string): number => this.#standalone.homeOf(key);
    const listener = forwardingListener(this.#listener, (problem, _home, server) => {
      // A cluster router does not report success until it has received a topology.
      if (problem === undefined) this.#startup.end();
      this.#reportForAllHomes(problem, server);
    });
    const near = interestInCluster(this.#options.near, found, reads === 'primary');
    const expected = { kind: serverKindOf(found), onReplaced: () => this.#probeAgain() };
    return new ClusterRouter({ ...this.#options, seeds, kind, homeOf, near, expected }, listener);
  }

  #probeAgain(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    this.#findings.fill(undefined);
    this.#standalone = this.#createStandaloneRouter();
  }

  #onFound(index: number, found: FoundServer): void {
    if (this.#isClosed) return;
    const kind = serverKindOf(found);
    const deployment = isClusterKind(kind) ? kind : 'standalone';
    const known = this.#findings[index];
    const tooOld =
      kind === 'old-nuthatch' ? unsupportedServer(kind, found, this.#options.servers[index]) : undefined;
    this.#findings[index] = { deployment, clusterId: found.clusterId, tooOld };
    if (known?.deployment === deployment && known.clusterId === found.clusterId) return;
    const conflict = this.#findConflict();
    if (conflict !== undefined) {
      this.#refuse(conflict);
      return;
    }
    this.#choose(deployment, found);
    this.#reportForAllHomes(undefined);
    // The probes are no longer needed, because the cluster router monitors the servers from now on.
    this.#isProbing = !this.#findings.every((finding) => this.#isInKnownCluster(finding));
    if (!this.#isProbing) this.#standalone.close();
  }

  #isInKnownCluster(finding: Finding | undefined): boolean {
    if (finding?.deployment !== 'nuthatch-cluster') return finding?.deployment === 'redis-cluster';
    return this.#findings.length === 1 || finding.clusterId !== undefined;
  }

  /** Returns an error if the servers that have replied so far cannot be used together. */
  #findConflict(): ClientError | undefined {
    const addressesOf = (isMeant: (finding: Finding) => boolean): string[] =>
      this.#findings.flatMap((finding, index) =>
        finding !== undefined && isMeant(finding) ? [addressOf(this.#options.servers[index])] : [],
      );
    for (const [kind, product] of productNames) {
      const inside = addressesOf(({ deployment }) => deployment === kind);
      const outside = addressesOf(({ deployment }) => deployment !== kind);
      if (inside.length === 0 || outside.length === 0) continue;
      const tooOld = this.#findings.find((finding) => finding?.tooOld)?.tooOld;
      if (tooOld !== undefined) return tooOld;
      const message = `The option \`nodes\` mixes nodes of a ${product} cluster (${inside.join(', ')}) with other servers (${outside.join(', ')}). List either nodes of one cluster or standalone servers.`;
      return new ClientError('UNSUPPORTED_SERVER', message);
    }
    const ids = new Set(this.#findings.flatMap((finding) => finding?.clusterId ?? []));
    if (ids.size < 2) return undefined;
    const clusters = [...ids].map(
      (id) => `${id} (${addressesOf(({ clusterId }) => clusterId === id).join(', ')})`,
    );
    const message = `The option \`nodes\` lists nodes of several Nuthatch clusters: ${clusters.join(' and ')}. List nodes of one cluster only.`;
    return new ClientError('UNSUPPORTED_SERVER', message);
  }

  #choose(deployment: Deployment, found: FoundServer): void {
    const before = this.#router();
    this.#refusal = undefined;
    if (deployment !== this.#cluster?.kind) {
      this.#closeCluster();
      if (deployment === 'standalone') this.#startup.end();
      else {
        this.#startup.restart();
        this.#startup.onSocketConnected();
        this.#cluster = { kind: deployment, router: this.#createClusterRouter(found) };
      }
    }
    if (this.#router() !== before) this.#routerChanged.end();
  }

  #refuse(error: ClientError): void {
    this.#refusal = new RejectingEngine(error, this.#standalone);
    this.#closeCluster();
    // Clear the near cache, because the servers no longer send invalidations for its entries.
    if (this.#options.near !== undefined) this.#listener.onInvalidated(undefined, 0);
    this.#reportForAllHomes(error);
    this.#routerChanged.end();
    this.#startup.end();
    this.#reconnectWhileRefused();
  }

  /** An address may have led to the wrong server only for a moment, which an open connection would never show. */
  #reconnectWhileRefused(): void {
    const reconnect = (): void => {
      if (this.#refusal === undefined) return;
      for (const probe of this.#probes) probe.reconnect();
      this.#reconnectWhileRefused();
    };
    this.#conflictTimer?.cancel();
    this.#conflictTimer = this.#options.time.later(reconnect, CONFLICT_PROBE_MS, false);
  }

  #closeCluster(): void {
    if (this.#cluster === undefined) return;
    this.#cluster.router.abandon();
    this.#cluster = undefined;
    this.#options.feedServers?.follow(this.#options.servers);
  }

  /**
   * Notifies the listener once for each invalidation queue (see `Engine.homeOf`). A report about a cluster, or about
   * the whole list of servers, affects all of these queues.
   */
  #reportForAllHomes(problem: Error | undefined, server?: string): void {
    for (const home of this.#findings.keys()) this.#listener.onReachability(problem, home, server);
  }

  #onStandaloneReachability(problem: Error | undefined, home: number, server: string | undefined): void {
    if (this.#router() !== this.#standalone) return;
    this.#attempted.add(home);
    const areAllAttempted = this.#attempted.size === this.#findings.length;
    if (areAllAttempted) this.#startup.end();
    const hasAnyAnswered = this.#findings.some((finding) => finding !== undefined);
    // There is nothing to report until one server has replied or all servers have failed.
    if (hasAnyAnswered || areAllAttempted)
      this.#listener.onReachability(problem, home, hasAnyAnswered ? server : undefined);
  }
}

/**
 * Only primaries confirm hits, which would take back the reads that the application wants replicas to serve. Under a read lease,
 * hot keys cost the primary almost nothing. A proxy in front of Redis may deliver a push after the reply to a later command.
 */
function interestInCluster(
  near: Interest | undefined,
  found: FoundServer,
  readsPrimaries: boolean,
): Interest | undefined {
  if (near === undefined || near.trustsPushes) return near;
  if (found.kind !== 'nuthatch') return readsPrimaries && found.isDirect === true ? near : undefined;
  return readsPrimaries ? near : { ...near, wants: (key) => near.wants(key, true) && near.insistsOn(key) };
}

/** The exported `ClusterEngine` and `ClusterKind`. Both are adapters for their internal counterparts. */
import type { RandomSource } from '../../base/index.js';
import type { CommandSender } from '../../engines/drivers/command-sender.js';
import type { DriverServer } from '../../engines/drivers/driver-connection.js';
import { type EngineCluster, forwardingListener } from '../../engines/drivers/engine.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import { TagTracker, type TagTrackerParts } from '../../engines/drivers/redis/tags/tag-invalidation.js';
import type { TagCommands } from '../../engines/drivers/redis/tags/tag-keys.js';
import type { FeedServers } from '../../engines/feeds/feed-servers.js';
import type { CircuitOptions } from '../../engines/routing/circuit-breaker.pure.js';
import type {
  AskedNode,
  ClusterMember,
  ClusterKind as InternalKind,
  RedisMember,
} from '../../engines/routing/cluster/cluster-kind.js';
import { ClusterRouter } from '../../engines/routing/cluster/cluster-router.js';
import type { ClusterTopology, ReadsFrom } from '../../engines/routing/cluster/cluster-routes.pure.js';
import { nuthatchClusterKind } from '../../engines/routing/cluster/nuthatch-cluster.js';
import { redisClusterKind } from '../../engines/routing/cluster/redis/redis-cluster.js';
import { ForwardingEngine, fixedSource } from '../../engines/routing/engine-source.js';
import { StartupWait } from '../../engines/routing/startup-wait.js';
import type { TimeSource } from '../../engines/time/time-source.js';
import {
  type EngineCall,
  ExportedEngine,
  InterceptableEngine,
  toExportedOptions,
  toHost,
  toInternalEngine,
  toInternalOptions,
  toListener,
} from './engine-adapters.js';
import type { Engine, EngineHost, EngineOptions, Reading, ReadMode } from './engine-types.js';

/** @deprecated Use `createCache({ url })` with the address of any node. */
export interface ClusterEngineOptions extends EngineOptions {
  readonly seeds: readonly DriverServer[];
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly circuit?: CircuitOptions;
  readonly reads: ReadsFrom;
  readonly feedServers?: FeedServers;
  /** The earlier name of `feedServers`. */
  readonly news?: FeedServers;
  /** The default is a Nuthatch cluster. */
  readonly kind?: ClusterKind;
}

/** @deprecated Use `createCache({ url })` with the address of any node. */
export class ClusterEngine extends InterceptableEngine {
  /**
   * Makes calls wait for the first topology. When a cache is created with a URL, `Discovery` does this waiting instead.
   */
  readonly #startup: StartupWait;
  readonly #router: ClusterRouter;

  constructor(options: ClusterEngineOptions, host: EngineHost) {
    const startup = new StartupWait(options.time);
    startup.onSocketConnected();
    const listener = forwardingListener(toListener(host), (problem, home, server) => {
      if (problem === undefined) startup.end();
      host.reachable(problem, home, server);
    });
    const kind = options.kind === undefined ? nuthatchClusterKind : toInternalKind(options.kind);
    const router = new ClusterRouter(
      { ...toInternalOptions(options), kind, feedServers: options.feedServers ?? options.news },
      listener,
    );
    super(router);
    this.#router = router;
    this.#startup = startup;
  }

  override get cluster(): EngineCluster {
    return super.cluster as EngineCluster;
  }

  override read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: Reading<R>): Promise<R> {
    return this.started(deadlineMs, () => this.readNow(key, mode, deadlineMs, reading));
  }

  override beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    return this.started(deadlineMs, () => this.#router.beginWrite(key, deadlineMs));
  }

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.started(deadlineMs, () => this.#router.clear(prefix, deadlineMs));
  }

  override invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return this.started(deadlineMs, () => this.#router.invalidateTag(tag, kind, deadlineMs));
  }

  override close(): void {
    super.close();
    this.#startup.end();
  }

  // The following members exist because applications can use and override them in subclasses.

  protected get startup(): ExportedStartupWait {
    const startup = this.#startup;
    return {
      get isOn() {
        return startup.isWaiting;
      },
      reached: () => startup.onSocketConnected(),
      wait: (deadlineMs, call) => startup.run(deadlineMs, call),
      over: () => startup.end(),
    };
  }

  protected started<T>(deadlineMs: number, call: () => Promise<T>): Promise<T> {
    return this.#startup.run(deadlineMs, call);
  }

  protected readNow<R>(key: string, mode: ReadMode, deadlineMs: number, reading: Reading<R>): Promise<R> {
    return super.read(key, mode, deadlineMs, reading);
  }

  protected override pass<T>(
    key: string,
    deadlineMs: number,
    call: EngineCall<T>,
    token?: string,
  ): Promise<T> {
    return this.started(deadlineMs, () => this.passNow(key, deadlineMs, call, token));
  }

  protected passNow<T>(key: string, deadlineMs: number, call: EngineCall<T>, token?: string): Promise<T> {
    return super.pass(key, deadlineMs, call, token);
  }
}

interface ExportedStartupWait {
  readonly isOn: boolean;
  reached(): void;
  wait<T>(deadlineMs: number, call: () => Promise<T>): Promise<T>;
  over(): void;
}

/** @deprecated Use `createCache({ url })`, which detects the kind of cluster automatically. */
export interface ClusterKind {
  readonly name: string;
  readonly movesKeys: boolean;
  newReader(): TopologyReader;
  newTags?(parts: TagTrackerParts): TagStates;
  newNode(server: DriverServer, options: EngineOptions, host: EngineHost, place: NodePlace): NodeEngine;
  isRefusedForNow(error: unknown): boolean;
}

/** The members of a `TagTracker` that were released. `hostOf` is the predecessor of `wrapListener`. */
type TagStates = Omit<
  TagTracker,
  'areUsed' | 'wrapListener' | 'namesIn' | 'barrierKey' | 'waitForRereads'
> & {
  hostOf(host: EngineHost): EngineHost;
};

interface TopologyReader {
  read(
    node: AskedNode,
    known: ClusterTopology | undefined,
    expectsNewer: boolean,
    acceptsAny: boolean,
  ): Promise<ClusterTopology | undefined>;
}

interface NodePlace {
  readonly tags: TagStates | undefined;
  readonly isReplica: () => boolean;
  readonly topologyChanged: (version: number) => void;
  readonly hotKeysChanged: (keys: readonly string[]) => void;
  readonly slots: () => string;
  readonly keysMove: () => void;
  readonly remove: (key: Uint8Array, deadlineMs: number) => Promise<boolean>;
}

interface NodeEngine extends Engine {
  readonly caller: CommandSender | undefined;
  readonly tagKeys?: TagCommands;
  hurry(): void;
  imports?(slot: number | undefined): void;
  takeFills?(): ReadonlyMap<string, string>;
  removeBytes?(key: Uint8Array, deadlineMs: number): Promise<boolean>;
}

/** @deprecated Use `createCache({ url })`, which detects the kind of cluster automatically. */
export function redisCluster(name: string, reads: ReadsFrom): ClusterKind {
  const kind = redisClusterKind(name, reads);
  return {
    name,
    movesKeys: kind.movesKeys,
    newReader: () => {
      const reader = kind.createTopologyReader();
      return {
        read: (node, known, expectsNewer, acceptsAny) =>
          reader.read(node, { known, expectsNewer, acceptsAny }),
      };
    },
    newTags: (parts) => {
      const tags = new TagTracker(parts);
      return Object.assign(tags, {
        hostOf: (host: EngineHost) => toHost(tags.wrapListener(toListener(host))),
      });
    },
    newNode: (server, options, host, place) =>
      new RedisNodeEngine(
        kind.connect(server, toInternalOptions(options), toListener(host), {
          ...place,
          tags: place.tags as TagTracker | undefined,
          onTopologyChanged: place.topologyChanged,
          onHotKeysChanged: place.hotKeysChanged,
          onKeysMoving: place.keysMove,
        }),
      ),
    isRefusedForNow: kind.isRefusedForNow,
  };
}

class RedisNodeEngine extends ExportedEngine implements NodeEngine {
  readonly #member: ClusterMember;
  readonly #redis: RedisMember;

  constructor(member: ClusterMember) {
    super(new ForwardingEngine(member));
    this.#member = member;
    this.#redis = member.redis as RedisMember;
  }

  get caller(): CommandSender | undefined {
    return this.#member.caller;
  }

  get tagKeys(): TagCommands {
    return this.#redis.tagKeys;
  }

  hurry(): void {
    this.#member.hurry();
  }

  imports(slot: number | undefined): void {
    if (slot === undefined) this.#redis.stopImporting(() => true);
    else this.#redis.startImporting(slot);
  }

  takeFills(): ReadonlyMap<string, string> {
    return this.#redis.takeFills();
  }

  removeBytes(key: Uint8Array, deadlineMs: number): Promise<boolean> {
    return this.#redis.removeBytes(key, deadlineMs);
  }

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.#member.clear(prefix, deadlineMs);
  }
}

function toInternalKind(kind: ClusterKind): InternalKind {
  return {
    name: kind.name,
    movesKeys: kind.movesKeys,
    createTopologyReader: () => {
      const reader = kind.newReader();
      return {
        read: (node, { known, expectsNewer, acceptsAny }) =>
          reader.read(node, known, expectsNewer, acceptsAny),
      };
    },
    ...(kind.newTags !== undefined && {
      createTagTracker: (parts) => kind.newTags?.(parts) as unknown as TagTracker,
    }),
    connect: (server, options, listener, cluster) =>
      toMember(
        kind.newNode(server, toExportedOptions(options), toHost(listener), {
          ...cluster,
          tags: cluster.tags as TagStates | undefined,
          topologyChanged: cluster.onTopologyChanged,
          hotKeysChanged: cluster.onHotKeysChanged,
          keysMove: cluster.onKeysMoving,
        }),
      ),
    isRefusedForNow: (error) => kind.isRefusedForNow(error),
  };
}

function toMember(node: NodeEngine): ClusterMember {
  return {
    ...fixedSource(toInternalEngine(node)),
    get caller() {
      return node.caller;
    },
    hurry: () => node.hurry(),
    clear: (prefix, deadlineMs) => node.clear(prefix, deadlineMs),
    redis: {
      get tagKeys() {
        return node.tagKeys as TagCommands;
      },
      readView: async () => '',
      checkNodeAgain: () => {},
      startImporting: (slot) => node.imports?.(slot),
      stopImporting: () => node.imports?.(undefined),
      takeFills: () => node.takeFills?.() ?? new Map(),
      removeBytes: async (key, deadlineMs) => (await node.removeBytes?.(key, deadlineMs)) === true,
    },
  };
}

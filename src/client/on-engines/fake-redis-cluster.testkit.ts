/**
 * Fake nodes of a Redis Cluster, each with its own view of the slots, and an engine that is connected to them.
 *
 *   believes(node, owners)       what one node tells; `agree`: all of them
 *   node.answer = ([, name]) => reply        to a script; `name` is that of its file, such as 'read'
 */

import { Random } from '../../base/index.js';
import { ALL_VALUES } from '../../engines/changes/interest.testkit.js';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import type { Answer } from '../../engines/drivers/answer.js';
import { type ReadMode, returnAnswer } from '../../engines/drivers/engine.js';
import { recordingListener } from '../../engines/drivers/recording-listener.testkit.js';
import { beginWriteScript } from '../../engines/drivers/redis/lua/begin-write.js';
import { failScript } from '../../engines/drivers/redis/lua/fail.js';
import { fillScript } from '../../engines/drivers/redis/lua/fill.js';
import { readScript } from '../../engines/drivers/redis/lua/read.js';
import { removeScript } from '../../engines/drivers/redis/lua/remove.js';
import { PLAIN } from '../../engines/drivers/redis/redis-driver.testkit.js';
import { ClusterRouter } from '../../engines/routing/cluster/cluster-router.js';
import type { ReadsFrom } from '../../engines/routing/cluster/cluster-routes.pure.js';
import { bulk, FakeNode } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { redisClusterKind } from '../../engines/routing/cluster/redis/redis-cluster.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import { timePasses } from './cluster-stage.testkit.js';

const scripts = Object.entries({
  read: readScript,
  fill: fillScript,
  fail: failScript,
  remove: removeScript,
  beginWrite: beginWriteScript,
});

/** Nodes by their number. */
export interface Owner {
  readonly first: number;
  readonly last: number;
  readonly primary: number;
  readonly replicas?: readonly number[];
  readonly epoch: number;
}

export class FakeRedisNode {
  readonly node: FakeNode;
  /** The id under which all nodes list this one. */
  id: string;
  /** The commands that the node has received, such as 'EVALSHA read k', 'GET k', 'ASKING' or 'SCAN'. */
  readonly asked: string[] = [];
  /** How often the node has been asked for the slot map. */
  mapReads = 0;
  /** Appended to the node's slots in CLUSTER NODES, such as '[5-<-ID]'. */
  moving = '';
  /** The host under which CLUSTER SLOTS lists the node. The default is its address. */
  endpoint: string | null = '127.0.0.1';
  /** If this is set, the node claims to be that one, as if its address led there. */
  answersAs: FakeRedisNode | undefined;
  readonly #all: () => readonly FakeRedisNode[];
  owners: readonly Owner[] = [];

  constructor(node: FakeNode, all: () => readonly FakeRedisNode[]) {
    this.node = node;
    this.id = `id-${all().length}`;
    this.#all = all;
    node.replies = (words) => this.#reply(words);
  }

  set answer(answer: FakeNode['answer']) {
    this.node.answer = answer;
  }

  get port(): number {
    return this.node.port;
  }

  /** Simulates a new server at the same address. */
  replace(): void {
    this.id = `new-${this.id}`;
    this.node.drop();
  }

  #reply(words: readonly string[]): string | undefined {
    const [command, what, , key] = words;
    switch (command) {
      case 'LATENCY':
        return '%0\r\n';
      case 'ASKING':
      case 'READONLY':
        this.asked.push(command);
        return '+OK\r\n';
      case 'SCAN':
        this.asked.push(command);
        return this.node.answer([command]);
      case 'TIME':
        return '*2\r\n$1\r\n1\r\n$1\r\n0\r\n';
      case 'GET': {
        this.asked.push(`GET ${what}`);
        // GET is refused whenever the script would be.
        const reply = this.node.answer([command, 'read', what, 'look']);
        return reply?.startsWith('-') === false ? PLAIN : reply;
      }
      case 'EVAL':
      case 'EVALSHA': {
        const [name] = scripts.find(([, { source, hash }]) => what === source || what === hash) ?? ['?'];
        this.asked.push(`${command} ${name} ${key}`);
        return this.node.answer([command, name, key, ...words.slice(4)]);
      }
      case 'CLUSTER':
        if (what === 'INFO') return bulk(`cluster_state:ok\r\ncluster_current_epoch:${this.#epoch}\r\n`);
        return what === 'SLOTS' ? this.#slots() : bulk(this.#nodes());
      default:
        return undefined;
    }
  }

  get #epoch(): number {
    return Math.max(0, ...this.owners.map(({ epoch }) => epoch));
  }

  #slots(): string {
    this.mapReads++;
    const all = this.#all();
    const entry = (number: number): string => {
      const { endpoint, port, id } = all[number];
      return `*4\r\n${endpoint === null ? '_\r\n' : bulk(endpoint)}:${port}\r\n${bulk(id)}*0\r\n`;
    };
    const ranges = this.owners.map(({ first, last, primary, replicas = [] }) => {
      const copies = [primary, ...replicas].map(entry);
      return `*${2 + copies.length}\r\n:${first}\r\n:${last}\r\n${copies.join('')}`;
    });
    return `*${ranges.length}\r\n${ranges.join('')}`;
  }

  #nodes(): string {
    const lines = this.#all().map((node, number) => {
      const owned = this.owners.filter(({ primary }) => primary === number);
      const isPrimary = owned.length > 0 || !this.owners.some(({ replicas }) => replicas?.includes(number));
      const flags = `${node === (this.answersAs ?? this) ? 'myself,' : ''}${isPrimary ? 'master' : 'slave'}`;
      const slots = owned.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(' ');
      const moving = node === this && this.moving !== '' ? ` ${this.moving}` : '';
      return `${node.id} 127.0.0.1:${node.port}@1 ${flags} - 0 0 ${owned[0]?.epoch ?? 0} connected ${slots}${moving}`;
    });
    return `${lines.join('\n')}\n`;
  }
}

export interface RedisStage {
  readonly engine: ClusterRouter;
  readonly nodes: readonly FakeRedisNode[];
  readonly time: ManualTime;
  readonly told: string[];
  agree(owners: readonly Owner[]): void;
  read(key: string, mode?: ReadMode): Promise<Answer>;
  /** Advances time until the condition holds. */
  passes(until: () => boolean, what: string): Promise<void>;
}

/** Four nodes: two primaries, a replica of the first, and one without slots. 'k' belongs to the first. */
export const FIRST: readonly Owner[] = [
  { first: 0, last: 8191, primary: 0, replicas: [2], epoch: 1 },
  { first: 8192, last: 16_383, primary: 1, epoch: 2 },
];

/** Runs `body` with a router that has read the topology `FIRST`. */
export async function withRedisCluster(
  body: (stage: RedisStage) => Promise<void>,
  {
    reads = 'primary',
    tracks = false,
  }: {
    reads?: ReadsFrom;
    tracks?: boolean;
  } = {},
): Promise<void> {
  const all: FakeRedisNode[] = [];
  for (let i = 0; i < 4; i++) all.push(new FakeRedisNode(await FakeNode.start(), () => all));
  const agree = (owners: readonly Owner[]): void => {
    for (const node of all) node.owners = owners;
  };
  agree(FIRST);
  const time = new ManualTime();
  const told: string[] = [];
  const seeds = [{ port: all[0].port, time, random: new Random(1) }];
  const engine = new ClusterRouter(
    {
      ...{
        serializer: jsonSerializer,
        leaseMs: 5_000,
        near: tracks ? ALL_VALUES : undefined,
        seeds,
        reads,
        time,
        random: new Random(1),
      },
      kind: redisClusterKind('redis', reads),
    },
    recordingListener(told),
  );
  const passes: RedisStage['passes'] = (until, what) => timePasses(time, until, what);
  try {
    let isReady = false;
    const ready = engine.ready().then(() => {
      isReady = true;
    });
    await passes(() => isReady, 'the engine is ready');
    await ready;
    const read: RedisStage['read'] = (key, mode = 'lease') => engine.read(key, mode, 200, returnAnswer);
    await body({ engine, nodes: all, time, told, agree, read, passes });
  } finally {
    engine.close();
    await Promise.all(all.map(({ node }) => node.stop()));
  }
}

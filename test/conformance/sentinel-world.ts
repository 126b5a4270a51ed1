/**
 * Starts a primary, a replica and three Sentinels. Each server is behind a proxy, whose port the Sentinels announce:
 *
 *   cache ──> Sentinel: "127.0.0.1 PROXY"
 *     └─────> proxy ──> server
 */

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Reply, ReplyVerbatim } from '#layers/resp';
import { Connection } from '#src/engines/connection/connection.js';
import { SentinelGroup } from '#src/engines/connection/sentinel-failover.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { ForwardingEngine } from '#src/engines/routing/engine-source.js';
import { ServerProbe } from '#src/engines/routing/server-probe.js';
import { eventually } from '../harness/eventually.js';
import { createMemoryDirectory } from '../harness/memory-directory.js';
import { PATIENT } from '../harness/patient-connection.js';
import { start, startRedis, type TestServer } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { DEADLINE_MS, type EngineWorld } from './world.js';

const GROUP = 'mymaster';
const SENTINELS = 3;
/** This is so long that no failover disturbs the conformance suite. */
const NEVER_MS = 600_000;
/** The retry delay is short, so that clients reconnect quickly after a cut. */
const RETRY_MS = 50;

export interface GroupMember {
  readonly server: TestServer;
  readonly proxy: TcpProxy;
  readonly admin: Connection;
}

export class SentinelServers {
  readonly sentinels: TestServer[] = [];
  readonly #program: string;
  readonly #folder = createMemoryDirectory('nuthatch-sentinel-');
  readonly #members: GroupMember[] = [];

  private constructor(program: string) {
    this.#program = program;
  }

  /** @param downAfterMs How long the primary must be silent before the Sentinels fail over. */
  static async start(program: string, downAfterMs: number): Promise<SentinelServers> {
    const all = new SentinelServers(program);
    try {
      const primary = await all.#addMember();
      const replica = await all.#addMember();
      await replica.admin.call(['REPLICAOF', '127.0.0.1', primary.proxy.port]);
      const isLinked = async (): Promise<boolean> =>
        (await info(replica.admin, 'replication')).includes('master_link_status:up');
      await eventually(isLinked, 'the replica follows the primary');
      for (let i = 0; i < SENTINELS; i++) all.sentinels.push(await all.#startSentinel(downAfterMs));
      // A failover is possible only when each Sentinel knows the replica and the other Sentinels.
      const known = `slaves=1,sentinels=${SENTINELS}`;
      for (const sentinel of all.sentinels)
        await all.#ask(sentinel, (one) =>
          eventually(async () => (await info(one, 'sentinel')).includes(known), `a Sentinel knows: ${known}`),
        );
      return all;
    } catch (error) {
      await all.stop();
      throw error;
    }
  }

  get url(): string {
    return `redis+sentinel://${this.sentinels.map(({ port }) => `127.0.0.1:${port}`).join(',')}/${GROUP}`;
  }

  /** The roles are those at the start, even after a failover. */
  get primary(): GroupMember {
    return this.#members[0];
  }

  get replica(): GroupMember {
    return this.#members[1];
  }

  /** Resolves when the Sentinels have begun to replace the primary, which then continues as a replica. */
  failOver(): Promise<unknown> {
    return this.#ask(this.sentinels[0], (sentinel) => sentinel.call(['SENTINEL', 'FAILOVER', GROUP]));
  }

  async stop(): Promise<void> {
    await Promise.all(this.sentinels.map((sentinel) => sentinel.stop()));
    for (const { admin, server, proxy } of this.#members) {
      admin.close();
      await Promise.all([server.stop(), proxy.stop()]);
    }
    rmSync(this.#folder, { recursive: true });
  }

  async #addMember(): Promise<GroupMember> {
    // A primary writes a snapshot for a new replica.
    const file = `${this.#members.length}.rdb`;
    const args = ['--dir', this.#folder, '--dbfilename', file, '--repl-diskless-sync-delay', '0'];
    const server = await startRedis(args, this.#program);
    if (server === undefined) throw new Error(`${this.#program} is not installed`);
    const proxy = await TcpProxy.start(server.port);
    const admin = new Connection({ port: server.port, deadlineMs: DEADLINE_MS });
    const member = { server, proxy, admin };
    this.#members.push(member);
    await admin.ready();
    await admin.call(['CONFIG', 'SET', 'replica-announce-ip', '127.0.0.1']);
    await admin.call(['CONFIG', 'SET', 'replica-announce-port', proxy.port]);
    return member;
  }

  #startSentinel(downAfterMs: number): Promise<TestServer> {
    return start('a Sentinel', (port) => {
      const file = join(this.#folder, `sentinel-${port}.conf`);
      const lines = [
        `port ${port}`,
        'bind 127.0.0.1',
        `dir ${this.#folder}`,
        `sentinel monitor ${GROUP} 127.0.0.1 ${this.primary.proxy.port} 2`,
        `sentinel down-after-milliseconds ${GROUP} ${downAfterMs}`,
        `sentinel failover-timeout ${GROUP} 5000`,
      ];
      writeFileSync(file, `${lines.join('\n')}\n`);
      return [this.#program, file, '--sentinel'];
    });
  }

  async #ask<T>({ port }: TestServer, question: (sentinel: Connection) => Promise<T>): Promise<T> {
    const sentinel = new Connection({ port, deadlineMs: DEADLINE_MS });
    try {
      await sentinel.ready();
      return await question(sentinel);
    } finally {
      sentinel.close();
    }
  }
}

/** Runs the conformance suite on servers that Sentinels manage. */
export async function startSentinelWorld(program: string): Promise<EngineWorld> {
  const servers = await SentinelServers.start(program, NEVER_MS);
  const { admin, proxy } = servers.primary;
  const sentinels = servers.sentinels.map(({ port }) => ({ port }));
  return {
    connect(options, host) {
      const endpoint = new SentinelGroup(GROUP, sentinels);
      const server = { endpoint, ...PATIENT, maxRetryMs: RETRY_MS };
      return new ForwardingEngine(new ServerProbe(server, options, host));
    },
    pass: (ms) => sleep(ms),
    plain: (...words) => admin.call(words, { decode: utf8Text }),
    network: proxy,
    stop: () => servers.stop(),
  };
}

async function info(server: Connection, section: string): Promise<string> {
  const take = (reply: Reply<string>): string =>
    reply instanceof ReplyVerbatim ? reply.body : String(reply);
  return server.call(['INFO', section], { decode: utf8Text, take });
}

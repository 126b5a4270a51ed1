/** Runs the conformance suite on a Nuthatch cluster in this process, with two shards and one replica each. */

import { Random } from '#layers/base';
import { ReplyFailure } from '#layers/client';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { ClusterRouter } from '#src/engines/routing/cluster/cluster-router.js';
import { nuthatchClusterKind } from '#src/engines/routing/cluster/nuthatch-cluster.js';
import { hostTime } from '#src/engines/time/time-source.js';
import { PATIENT } from '../harness/patient-connection.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { DEADLINE_MS, type EngineWorld } from './world.js';

const MAX_HOPS = 5;

export async function startClusterWorld(): Promise<EngineWorld> {
  let passedMs = 0;
  const clock = {
    wallMs: () => Date.now() + passedMs,
    monotonicMs: () => performance.now() + passedMs,
  };
  const cluster = await startTestCluster({
    shards: 2,
    replicas: 1,
    node: { clock },
    writeLeaseMs: LONG_WRITE_LEASE_MS,
  });
  const others = new PlainClient(cluster);
  const seeds = cluster.nodes.map(({ address }) => ({
    port: portOf(address),
    ...PATIENT,
    maxRetryMs: 50,
  }));
  let seed = 1;
  return {
    connect: (options, host) =>
      new ClusterRouter(
        {
          ...options,
          kind: nuthatchClusterKind,
          seeds,
          reads: 'primary',
          time: hostTime,
          random: new Random(seed++),
        },
        host,
      ),
    async pass(ms) {
      passedMs += ms;
    },
    plain: (...words) => others.run(words),
    async stop() {
      others.close();
      await cluster.stop();
    },
  };
}

/** Follows redirections, and sends commands without a key to all primaries. */
class PlainClient {
  readonly #cluster: TestCluster;
  readonly #connections = new Map<number, Connection>();

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  async run(words: readonly string[]): Promise<unknown> {
    const [first, ...more] = this.#cluster.nodes.filter(({ isWitness }) => !isWitness);
    let port = portOf(first.address);
    if (words[0].startsWith('FLUSH')) {
      const ports = [first, ...more].map(({ address }) => portOf(address));
      const outcomes = await Promise.allSettled(ports.map((each) => this.#call(each, words)));
      // Replicas refuse the command.
      return outcomes.find(({ status }) => status === 'fulfilled');
    }
    for (let hops = 0; ; hops++) {
      try {
        return await this.#call(port, words);
      } catch (error) {
        if (!(error instanceof ReplyFailure) || error.replyCode !== 'MOVED' || hops === MAX_HOPS) throw error;
        port = portOf(error.reply);
      }
    }
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close();
  }

  async #call(port: number, words: readonly string[]): Promise<unknown> {
    const known = this.#connections.get(port);
    const connection = known ?? new Connection({ port, deadlineMs: DEADLINE_MS });
    this.#connections.set(port, connection);
    await connection.ready();
    return connection.call(words, { decode: utf8Text });
  }
}

function portOf(address: string): number {
  return Number(address.split(':').at(-1));
}

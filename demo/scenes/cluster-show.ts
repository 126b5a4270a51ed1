/**
 * Plays a cluster scene: the chaos test (test/chaos) with a single fault, for Nuthatch and for Redis or Valkey.
 *
 *   scene --fork--> cluster-run ── six nodes, two clients
 *         <---- notes, facts ----
 *
 * How fast Redis and Valkey fail over depends mostly on `cluster-node-timeout`, so Valkey runs with its default timeout
 * and with a short one.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { type Contender, type ContenderName, findContender } from '../../bench/node/servers.js';
import { networkProblem } from '../../test/chaos/network.js';
import { REDIS_DEFAULT_NODE_TIMEOUT_MS } from '../../test/harness/redis-cluster.js';
import type { ClusterRun, ClusterTold } from './cluster-run.js';
import { type Facts, seconds } from './scene.js';
import type { Screen } from './screen.js';
import type { Show } from './show.js';

export interface ClusterScene {
  readonly title: string;
  readonly story: string;
  readonly fault: ClusterRun['fault'];
}

interface Setup {
  readonly server: ContenderName;
  /** The value of `cluster-node-timeout`. Nuthatch does not have this setting. */
  readonly nodeTimeoutMs?: number;
}

const setups: Readonly<Record<string, Setup>> = {
  nuthatch: { server: 'nuthatch' },
  'valkey-15s': { server: 'newest-valkey', nodeTimeoutMs: REDIS_DEFAULT_NODE_TIMEOUT_MS },
  'valkey-0.5s': { server: 'newest-valkey', nodeTimeoutMs: 500 },
  'redis-cluster': { server: 'redis', nodeTimeoutMs: REDIS_DEFAULT_NODE_TIMEOUT_MS },
};
const ways = Object.keys(setups);

/** More clusters than this would compete for the CPU and distort the times, so they run one after another. */
const MAX_SIMULTANEOUS = 2;
const program = fileURLToPath(new URL('./cluster-run.js', import.meta.url));

export function clusterShow({ title, story, fault }: ClusterScene): Show {
  return {
    title,
    story,
    reality: 'All nodes, clients and faults are real.',
    ways,
    problem: () => (fault === 'cut' ? networkProblem() : undefined),
    here: defaultWays,
    summaryOf,
    play: async (chosen, screen) => {
      const play = (way: string, column: number) => playOne(way, fault, screen, column);
      try {
        if (chosen.length <= MAX_SIMULTANEOUS) return await Promise.all(chosen.map(play));
        const facts: Facts[] = [];
        for (const [column, way] of chosen.entries()) {
          screen.begin();
          facts.push(await play(way, column));
        }
        return facts;
      } finally {
        screen.close();
      }
    },
  };
}

/** Compares with the newest Valkey if it is available, and otherwise with the installed Redis. */
function defaultWays(): ReturnType<Show['here']> {
  const missing: string[] = [];
  for (const server of ['newest-valkey', 'redis'] as const) {
    const found = findContender(server);
    if (typeof found === 'string') missing.push(found);
    else return { ways: ['nuthatch', ...ways.filter((way) => setups[way].server === server)], missing };
  }
  return { ways: ['nuthatch'], missing };
}

function summaryOf(way: string): string {
  const { nodeTimeoutMs } = setups[way];
  const nodes = `6 nodes of ${serverOf(way).name}`;
  if (nodeTimeoutMs === undefined) return `${nodes} with default options`;
  const kind = nodeTimeoutMs === REDIS_DEFAULT_NODE_TIMEOUT_MS ? 'the default' : 'a tuned';
  return `${nodes} with ${kind} cluster-node-timeout of ${seconds(nodeTimeoutMs)}`;
}

function serverOf(way: string): Contender {
  const found = findContender(setups[way].server);
  if (typeof found === 'string') throw new Error(found);
  return found;
}

async function playOne(
  way: string,
  fault: ClusterRun['fault'],
  screen: Screen,
  column: number,
): Promise<Facts> {
  const { nodeTimeoutMs } = setups[way];
  const run: ClusterRun =
    nodeTimeoutMs === undefined
      ? { fault }
      : { fault, redis: { program: serverOf(way).command, nodeTimeoutMs } };
  const child = fork(program, { serialization: 'advanced' });
  let facts: Facts | undefined;
  child.on('message', (told: ClusterTold) => {
    if ('note' in told) screen.note(column, told.note);
    else facts = told.facts;
  });
  child.send(run);
  const [code, signal] = await once(child, 'exit');
  if (facts === undefined)
    throw new Error(`The run of ${way} exited without a result (${signal ?? `code ${code}`}).`);
  return nodeTimeoutMs === undefined ? facts : { 'cluster-node-timeout, ms': nodeTimeoutMs, ...facts };
}

/**
 * Fills a cluster, and times the move to its second shard. It observes all servers in the same way, from outside:
 *
 *   fill ── add the shard ── the target's memory grows ── the target owns the slots ── its replicas have all keys
 *                            └───────────────────────────── timed ───────────────────────────────────────────────┘
 */
import { eventually } from '../../test/harness/eventually.js';
import { AdminClient, waitForInfo } from '../load/admin-client.js';
import { fillKeys } from '../load/closed-loop.js';
import { childrenCpuMs, cpuMs } from '../proc.js';
import { type GrowingCluster, type SlotRange, slotsOf } from './clusters.js';

export interface Data {
  readonly keys: number;
  readonly valueBytes: number;
  readonly replicas: number;
}

export interface TimedMove {
  readonly ranges: readonly SlotRange[];
  readonly movedKeys: number;
  readonly seconds: number;
  /** The CPU time of all nodes, and of the processes that they have forked. */
  readonly cpuSeconds: number;
  /** The longest time that the source took to answer a PING. */
  readonly longestPingMs: number;
}

/** The memory of an idle server varies by less than this. */
const FIRST_BYTES = 512 * 1024;
const DEADLINE_MS = 600_000;
const POLL = { timeoutMs: DEADLINE_MS, intervalMs: 10 } as const;
/** The checks during a move take CPU time from it, so they are less frequent. */
const SLOW_POLL = { timeoutMs: DEADLINE_MS, intervalMs: 25 } as const;

export async function timeMove(
  cluster: GrowingCluster,
  { keys, valueBytes, replicas }: Data,
): Promise<TimedMove> {
  const { ports, sourcePort } = cluster;
  const nodes = await Promise.all(ports.map((port) => AdminClient.connect(port)));
  const pids = await Promise.all(nodes.map((node) => infoNumber(node, 'server', 'process_id:')));
  const cpuSeconds = (): number => pids.reduce((sum, pid) => sum + cpuMs(pid) + childrenCpuMs(pid), 0) / 1000;
  const copiesWith = async (count: number, others: readonly AdminClient[]): Promise<number> =>
    (await Promise.all(others.map(keyCount))).filter((one) => one === count).length;
  const isOnline = (info: ReadonlyMap<string, string>): boolean =>
    [...info.values()].filter((value) => value.includes('state=online')).length === replicas;
  try {
    await waitForInfo(sourcePort, isOnline, DEADLINE_MS);
    await fillKeys(sourcePort, keys, valueBytes);
    await eventually(
      async () => (await copiesWith(keys, nodes)) > replicas,
      'the shard has all keys',
      SLOW_POLL,
    );
    await waitForInfo(sourcePort, isOnline, DEADLINE_MS);
    const counts = await Promise.all(nodes.map(keyCount));
    const newNodes = nodes.filter((_, i) => counts[i] === 0);

    const targetPort = await cluster.addShard();
    const [source, target] = [sourcePort, targetPort].map((port) => nodes[ports.indexOf(port)]);
    const usedBytes = (): Promise<number> => infoNumber(target, 'memory', 'used_memory:');
    const emptyBytes = await usedBytes();
    const now = () => ({ ms: performance.now(), cpuSeconds: cpuSeconds() });
    // A busy target answers late, so the move counts from the last check that found it still empty.
    let start = now();
    const hasStarted = async (): Promise<boolean> => {
      const asked = now();
      if ((await usedBytes()) > emptyBytes + FIRST_BYTES) return true;
      start = asked;
      return false;
    };
    await cluster.startMove();
    await eventually(hasStarted, 'the move starts', POLL);

    const pings = new Pings(source);
    const ownsSlots = async (): Promise<boolean> => {
      pings.send();
      return (await slotsOf(targetPort)).length > 0;
    };
    await eventually(ownsSlots, 'the new shard owns its slots', SLOW_POLL);
    const movedKeys = await keyCount(target);
    await eventually(
      async () => (await copiesWith(movedKeys, newNodes)) > replicas,
      'replicas have the keys',
      POLL,
    );
    const end = now();
    return {
      ranges: await slotsOf(targetPort),
      movedKeys,
      seconds: (end.ms - start.ms) / 1000,
      cpuSeconds: end.cpuSeconds - start.cpuSeconds,
      longestPingMs: pings.longestMs,
    };
  } finally {
    for (const node of nodes) node.close();
  }
}

class Pings {
  longestMs = 0;
  readonly #client: AdminClient;

  constructor(client: AdminClient) {
    this.#client = client;
  }

  /** Does not wait for the reply, so that a busy source cannot delay the end of the measurement. */
  send(): void {
    const sentMs = performance.now();
    const answered = (): void => {
      this.longestMs = Math.max(this.longestMs, performance.now() - sentMs);
    };
    this.#client.call('PING').then(answered, () => {});
  }
}

function keyCount(node: AdminClient): Promise<number> {
  return infoNumber(node, 'keyspace', 'db0:keys=');
}

/** Returns the number after `label` at the start of a line, or 0 if there is no such line. */
async function infoNumber(node: AdminClient, section: string, label: string): Promise<number> {
  return Number(new RegExp(`^${label}(\\d+)`, 'm').exec(String(await node.call('INFO', section)))?.[1] ?? 0);
}

/** Asks a standalone node, or all data nodes of a cluster, for their hot keys, and adds up the rates of each key. */
import { splitAddress } from '../../base/index.js';
import type { Reply } from '../../resp/index.js';
import { type AskedNode, ask, askText, nodeAt, withNode } from '../connection/node-client.js';
import { ForeignError, isExpected, type NodeError, RefusedError } from '../connection/node-errors.js';
import { infoFields, viewCluster } from '../view/cluster-view.js';

/** What helps a node that is busy with the reads or the writes of one key. */
export const hotKeyRemedies: Readonly<Record<string, string>> = {
  reads: 'Add replicas, or turn on the near cache in your clients',
  writes: 'Split it into several keys, or write it less often',
};

export interface HotKeyRates {
  readonly key: Uint8Array;
  readonly db: number;
  /** This field and the next three are rates per second. */
  reads: number;
  writes: number;
  bytes: number;
  nearHits: number;
  isHot: boolean;
  readonly nodes: string[];
}

export interface HotKeysView {
  readonly keys: readonly HotKeyRates[];
  /** The number of nodes that were asked. */
  readonly nodeCount: number;
  /** Operations per second on all keys. */
  readonly operations: number;
  /** The nodes that are busy with the reads or writes of one key. */
  readonly busy: readonly { readonly node: string; readonly key: string; readonly by: string }[];
  readonly silent: readonly { readonly node: string; readonly error: NodeError }[];
}

export interface HotKeysQuery {
  readonly by: 'operations' | 'bytes';
  readonly count: number;
}

interface NodeAnswer {
  readonly node: string;
  readonly keys: Reply;
  readonly info: ReadonlyMap<string, string>;
}

/** If the node `asked` does not answer, this rejects with a NodeError. */
export async function readHotKeys(asked: AskedNode, query: HotKeysQuery): Promise<HotKeysView> {
  const addresses = await nodesOf(asked);
  if (addresses === undefined) return viewOf([await askNode(asked, query)], [], query);
  const silent: { node: string; error: NodeError }[] = [];
  const answers = await Promise.all(
    addresses.map(async (node) => {
      try {
        return await askNode(nodeAt(asked, splitAddress(node)), query);
      } catch (error) {
        if (!isExpected(error)) throw error;
        silent.push({ node, error });
        return undefined;
      }
    }),
  );
  return viewOf(
    answers.filter((answer) => answer !== undefined),
    silent,
    query,
  );
}

/** Returns the addresses of the cluster's nodes except witnesses, or undefined if `asked` is a standalone node. */
async function nodesOf(asked: AskedNode): Promise<readonly string[] | undefined> {
  try {
    const { nodes } = await viewCluster(asked);
    return nodes.filter(({ status }) => status?.holdsData !== false).map(({ address }) => address);
  } catch (error) {
    if (error instanceof ForeignError || error instanceof RefusedError) return undefined;
    throw error;
  }
}

function askNode(asked: AskedNode, { by, count }: HotKeysQuery): Promise<NodeAnswer> {
  return withNode(asked, async (client) => {
    const words = ['HOTKEYS', 'TOP', 'COUNT', String(count), ...(by === 'bytes' ? ['BYTES'] : [])];
    const keys = await ask(client, words);
    const info = (await askText(client, ['INFO', 'hotkeys'])) ?? '';
    return { node: client.address, keys, info: infoFields(info) };
  });
}

export function viewOf(
  answers: readonly NodeAnswer[],
  silent: HotKeysView['silent'],
  { by, count }: HotKeysQuery,
): HotKeysView {
  const keys = new Map<string, HotKeyRates>();
  for (const { node, keys: reply } of answers) {
    for (const item of Array.isArray(reply) ? reply : []) {
      const fields = fieldsOf(item);
      const key = fields.get('key');
      if (!(key instanceof Uint8Array)) continue;
      const number = (name: string): number => Number(fields.get(name) ?? 0);
      const db = number('db');
      const id = `${db} ${Buffer.from(key).toString('latin1')}`;
      const sum = keys.get(id) ?? {
        key,
        db,
        reads: 0,
        writes: 0,
        bytes: 0,
        nearHits: 0,
        isHot: false,
        nodes: [],
      };
      sum.reads += number('reads');
      sum.writes += number('writes');
      sum.bytes += number('bytes');
      sum.nearHits += number('near-hits');
      sum.isHot ||= number('is-hot') === 1;
      sum.nodes.push(node);
      keys.set(id, sum);
    }
  }
  const amount = ({ reads, writes, nearHits, bytes }: HotKeyRates): number =>
    by === 'bytes' ? bytes : reads + writes + nearHits;
  const busy = answers.map(({ node, info }) => ({
    node,
    key: info.get('hotkeys_busy_key') ?? '',
    by: info.get('hotkeys_busy_with') ?? '',
  }));
  return {
    keys: [...keys.values()].sort((a, b) => amount(b) - amount(a)).slice(0, count),
    nodeCount: answers.length + silent.length,
    operations: answers.reduce((sum, { info }) => sum + Number(info.get('hotkeys_ops_per_sec') ?? 0), 0),
    busy: busy.filter(({ key }) => key !== ''),
    silent,
  };
}

/** RESP2 returns a map as an array of names and values. */
export function fieldsOf(reply: Reply): ReadonlyMap<string, Reply> {
  const items = Array.isArray(reply) ? reply : [];
  const fields = new Map<string, Reply>();
  for (let i = 0; i + 1 < items.length; i += 2) {
    const name = items[i];
    if (name instanceof Uint8Array) fields.set(Buffer.from(name).toString('latin1'), items[i + 1]);
  }
  return fields;
}

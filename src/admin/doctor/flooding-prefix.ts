/** Reports a prefix that is pushing the other keys out of the cache. Each primary decides that for its own keys. */
import { readableShare } from '../../base/index.js';
import { NO_PREFIX } from '../../store/index.js';
import { prefixesIn, prefixName } from '../prefixes/prefix-table.js';
import { listed } from '../text/wording.js';
import type { NodeReport } from '../view/cluster-view.js';
import type { Finding } from './finding.js';

export function floodingPrefixes(nodes: readonly Pick<NodeReport, 'address' | 'infoFields'>[]): Finding[] {
  const flooded = nodes.filter(({ infoFields }) => infoFields?.get('prefixes_flooded') === '1');
  if (flooded.length === 0) return [];
  const addresses = flooded.map(({ address }) => address);
  const all = flooded.flatMap(prefixesIn);
  const culprits = all.filter(({ isFlooding }) => isFlooding);
  const totals = all.filter(({ prefix }) => prefix === '');
  const bytesOf = (some: typeof all): number => some.reduce((sum, { usage }) => sum + usage.bytes, 0);
  const names = new Set(
    culprits.map(({ prefix }) =>
      prefix === NO_PREFIX ? 'no prefix' : `the prefix \`${prefixName(prefix)}\``,
    ),
  );
  const pushing = `are pushing the other keys out of ${addresses.length === 1 ? addresses[0] : `${addresses.length} shards`}`;
  const what =
    names.size === 0
      ? `Keys with a prefix that this user may not see ${pushing}`
      : `Keys with ${listed([...names])} ${pushing}, and take ${readableShare(bytesOf(culprits), bytesOf(totals))} of the memory there`;
  const remedy = remedyFor(flooded.map(({ infoFields = new Map() }) => infoFields));
  return [{ kind: 'prefix-flooding', level: 'risky', what, remedy, nodes: { addresses, label: 'Flooded' } }];
}

function remedyFor(infos: readonly ReadonlyMap<string, string>[]): string {
  const policies = infos.map((info) => info.get('eviction_policy'));
  const otherwise = 'give these keys a shorter TTL or a cache of their own, or raise --max-memory';
  if (policies.includes('volatile-lru'))
    return `S3-FIFO would also evict the keys without a TTL, which volatile-lru keeps, so ${otherwise}`;
  if (policies.every((policy) => policy === 's3fifo')) return `S3-FIFO is already in use, so ${otherwise}`;
  return `Switch to S3-FIFO, which first evicts the keys that are never read: run \`CONFIG SET eviction s3fifo\` on every node, and add \`--eviction s3fifo\` for the next start. Otherwise, ${otherwise}`;
}

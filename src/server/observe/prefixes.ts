/** The usage of a node by key prefix, and the section `prefixes` of INFO. */
import { Block } from '../../base/index.js';
import { noUsage, type PrefixReport, type Usage } from '../../store/index.js';
import { Access, type User } from '../acl/user.js';
import type { CommandNode } from '../dispatch/command-node.js';

/** A replica reports only its reads, so that the sum over all nodes counts each key once. */
export function ownsKeys({ gate }: CommandNode): boolean {
  return gate === undefined || gate.member.role === 'primary';
}

/** Requests a new sample of the memory if one is due, but does not wait for it. A replica needs none. */
export function prefixReport(node: CommandNode): PrefixReport | undefined {
  return node.store.prefixes?.report(ownsKeys(node));
}

/** `mayListKeys` is true if the user may run HOTKEYS TOP. Other users get only the totals. */
export function prefixFields(
  node: CommandNode,
  user: User,
  mayListKeys: boolean,
): Record<string, string | number> {
  const report = prefixReport(node);
  if (report === undefined) return {};
  const { usage, seconds, flooding, sample } = report;
  const rate = (count: number): string => (count / seconds).toFixed(2);
  const ownRate = (count: number): string => rate(ownsKeys(node) ? count : 0);
  const text = ({ bytes, hits, misses, evictions, evictedBytes, addedBytes }: Usage): string =>
    `bytes=${Math.round(bytes)},hits=${rate(hits)},misses=${rate(misses)},evictions=${ownRate(evictions)},evicted_bytes=${ownRate(evictedBytes)},added_bytes=${ownRate(addedBytes)}`;
  const all = [...usage].filter(([prefix]) => prefix !== '');
  const visible = all.filter(([prefix]) => mayListKeys && maySeePrefix(user, prefix));
  const fields: Record<string, string | number> = {
    prefixes_total: text(usage.get('') ?? noUsage()),
    prefixes_sample: sample,
    prefixes_hidden: Number(visible.length < all.length),
    prefixes_flooded: Number(flooding !== undefined),
  };
  for (const [i, [prefix, own]] of visible.entries())
    fields[`prefix_${i}`] = `${text(own)},flooding=${Number(prefix === flooding)},name=${encoded(prefix)}`;
  return fields;
}

/** The user must be allowed to see every key that the prefix can stand for. */
function maySeePrefix(user: User, prefix: string): boolean {
  const [start] = prefix.split('*');
  return (
    user.mayAccessAll(Access.NAME) || user.mayAccessPrefix(Block.of(start), 0, start.length, Access.NAME)
  );
}

/** Percent-encodes the bytes that could confuse a parser of INFO. */
function encoded(prefix: string): string {
  return prefix.replace(/[^\w:/|{}.*-]/g, (char) => `%${char.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

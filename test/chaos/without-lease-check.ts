/**
 * A mutant for the chaos test: a node that writes without permission. A primary that is cut off is stopped by its
 * lease, and by the silence of its replicas. Either check alone would limit the damage to a second, so both are
 * disabled.
 */
interface MayWrite {
  readonly prototype: { mayWrite(): boolean };
}

/** By path, since these classes are not exported. */
async function load(path: string, name: string): Promise<MayWrite> {
  const module: Record<string, MayWrite> = await import(new URL(path, import.meta.url).href);
  return module[name];
}

const LeaseReader = await load('../../server/cluster/agent/main/lease-reader.js', 'LeaseReader');
const ShardCopy = await load('../../cluster/shard/shard-copy.js', 'ShardCopy');
LeaseReader.prototype.mayWrite = () => true;
ShardCopy.prototype.mayWrite = () => true;

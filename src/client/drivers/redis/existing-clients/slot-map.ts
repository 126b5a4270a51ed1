/** Which primary has which slots of a Redis or Valkey cluster, as CLUSTER SLOTS tells. */
import { SLOT_COUNT } from '../../../../base/index.js';
import type { Reply } from '../../../../resp/index.js';
import { ClientError } from '../../../errors.js';
import { slotRanges } from '../../../routing/cluster/redis/redis-topology.js';
import { slotOf } from '../../../routing/cluster/slot-of.js';

export interface ClusterPrimary {
  readonly id: string;
  /** HOST:PORT, as the cluster knows it. */
  readonly address: string;
}

const NOBODY = 0xffff;
/** This many keys do not have the same slot by chance. */
const ENOUGH = 16;

export class SlotMap {
  readonly primaries: readonly ClusterPrimary[];
  /** Places in `primaries`. */
  readonly #owners = new Uint16Array(SLOT_COUNT).fill(NOBODY);

  /** Throws a ClientError if this is no reply of CLUSTER SLOTS. */
  constructor(reply: Reply<string>) {
    const places = new Map<string, number>();
    const primaries: ClusterPrimary[] = [];
    for (const { first, last, copies } of slotRanges(reply, '')) {
      const [primary] = copies;
      if (primary === undefined) continue;
      const { incarnation: id, node: address } = primary;
      const place = places.get(id) ?? primaries.push({ id, address }) - 1;
      places.set(id, place);
      this.#owners.fill(place, first, last + 1);
    }
    this.primaries = primaries;
  }

  ownerOf(slot: number): ClusterPrimary | undefined {
    return this.primaries[this.#owners[slot]];
  }

  equals(other: SlotMap): boolean {
    return this.#owners.every((_, slot) => this.ownerOf(slot)?.id === other.ownerOf(slot)?.id);
  }

  /** For each primary that may have keys with this prefix, one such key. Throws if a slot has no primary. */
  keysWith(prefix: Uint8Array): Map<ClusterPrimary, Buffer> {
    const keys = new Map<ClusterPrimary, Buffer>();
    const slots = new Set<number>();
    // With a hash tag in the prefix, all keys have one slot. Otherwise numbers reach every slot.
    for (let n = 0; keys.size < this.primaries.length && !(n === ENOUGH && slots.size === 1); n++) {
      const key = Buffer.concat([prefix, Buffer.from(String(n))]);
      const slot = slotOf(key);
      slots.add(slot);
      const owner = this.ownerOf(slot);
      if (owner !== undefined && !keys.has(owner)) keys.set(owner, key);
    }
    const missing =
      slots.size === 1 ? [...slots].find((slot) => !this.ownerOf(slot)) : this.#owners.indexOf(NOBODY);
    if (missing === undefined || missing === -1) return keys;
    throw new ClientError('NODE_DOWN', `slot ${missing} of the cluster has no primary at present`);
  }
}

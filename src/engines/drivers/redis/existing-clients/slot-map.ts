/** Maps the slots of a Redis or Valkey cluster to their primaries, according to CLUSTER SLOTS. */
import { SLOT_COUNT } from '../../../../base/index.js';
import type { Reply } from '../../../../resp/index.js';
import { ClientError } from '../../../errors/errors.js';
import { slotOf } from '../../../keys/slot-of.js';
import { slotRanges } from '../cluster-slots.js';

export interface ClusterPrimary {
  readonly id: string;
  /** The node's address within the cluster, as HOST:PORT. */
  readonly address: string;
}

const NOBODY = 0xffff;
/** If this many keys all have the same slot, their prefix must contain a hash tag. */
const ENOUGH = 16;

export class SlotMap {
  readonly primaries: readonly ClusterPrimary[];
  /** For each slot, the index of its owner in `primaries`. */
  readonly #owners = new Uint16Array(SLOT_COUNT).fill(NOBODY);

  /** Throws a ClientError if the argument is not a valid reply to CLUSTER SLOTS. */
  constructor(reply: Reply<string>) {
    const places = new Map<string, number>();
    const primaries: ClusterPrimary[] = [];
    for (const { first, last, copies } of slotRanges(reply, '')) {
      const [primary] = copies;
      if (primary === undefined) continue;
      const { id, host, port } = primary;
      const place = places.get(id) ?? primaries.push({ id, address: `${host}:${port}` }) - 1;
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

  /**
   * Finds the primaries that may hold keys with this prefix, and returns a sample key for each of them. Throws if a
   * slot has no primary.
   */
  keysWith(prefix: Uint8Array): Map<ClusterPrimary, Buffer> {
    const keys = new Map<ClusterPrimary, Buffer>();
    const slots = new Set<number>();
    // If the prefix contains a hash tag, all keys have the same slot. Otherwise, appending successive numbers to the
    // prefix eventually produces a key in every slot.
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
    throw new ClientError('NODE_DOWN', `Slot ${missing} of the cluster has no primary at the moment.`);
  }
}

/** Returns a key with the prefix in one of the wanted slots, or undefined if there is no such key. */
export function keyInSlots(prefix: Uint8Array, isWanted: (slot: number) => boolean): Buffer | undefined {
  const keyOf = (n: number): Buffer => Buffer.concat([prefix, Buffer.from(String(n))]);
  const first = new Set(Array.from({ length: ENOUGH }, (_, n) => slotOf(keyOf(n))));
  const possible = first.size === 1 ? [...first] : Array.from({ length: SLOT_COUNT }, (_, slot) => slot);
  if (!possible.some(isWanted)) return undefined;
  let n = 0;
  while (!isWanted(slotOf(keyOf(n)))) n++;
  return keyOf(n);
}

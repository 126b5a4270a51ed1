/**
 * Finds the slot of a key: one Map, or many once a cache has grown large.
 *
 * A Map that grows, or has seen as many removals as it has entries, copies all entries at once: 2.6 s for 8 million
 * (Node 20). So large caches distribute their keys over many small Maps: strings by some characters, numbers by all
 * bits, bigints by the lowest 32. If all keys agree in these, they share one Map, which is no worse than before. So do
 * objects, functions and symbols.
 */

/** Copying this many entries takes a few milliseconds. */
const ENTRIES_PER_MAP = 65_536;
const MAX_MAPS = 256;
/** Up to here one Map has all keys, which saves a fifth of the time of a hit. The split takes some 10 ms, once. */
const MOST_UNSPLIT = 16_384;

export class SlotIndex<K> {
  readonly #mostMaps: number;
  protected maps: Map<K, number>[] = [new Map()];
  #mask = 0;

  constructor(maxEntries: number) {
    let maps = 1;
    while (maps < MAX_MAPS && maps * ENTRIES_PER_MAP < maxEntries) maps *= 2;
    this.#mostMaps = maps;
  }

  get size(): number {
    let size = 0;
    for (const map of this.maps) size += map.size;
    return size;
  }

  get(key: K): number | undefined {
    return this.#mapOf(key).get(key);
  }

  set(key: K, slot: number): void {
    const map = this.#mapOf(key).set(key, slot);
    if (this.maps.length < this.#mostMaps && map.size > MOST_UNSPLIT) this.#split(map);
  }

  delete(key: K): void {
    this.#mapOf(key).delete(key);
  }

  clear(): void {
    for (const map of this.maps) map.clear();
  }

  /**
   * Keys with their slots, in no order. The index may change meanwhile: what stays is visited once, and there are at
   * most as many visits as there were entries at the start.
   */
  *entries(): Generator<[K, number]> {
    // A Map's iterator also visits new entries, without end if each visit adds one. Old entries come first, so the size
    // at the start is the limit.
    const maps = this.maps;
    const sizes = maps.map((map) => map.size);
    for (const [at, map] of maps.entries()) {
      let left = sizes[at];
      if (left === 0) continue;
      for (const entry of map) {
        // After a split the former Map is no longer updated.
        const slot = maps === this.maps ? entry[1] : this.get(entry[0]);
        if (slot !== undefined) yield [entry[0], slot];
        if (--left === 0) break;
      }
    }
  }

  #split(all: Map<K, number>): void {
    this.maps = Array.from({ length: this.#mostMaps }, () => new Map());
    this.#mask = this.#mostMaps - 1;
    for (const [key, slot] of all) this.#mapOf(key).set(key, slot);
  }

  #mapOf(key: K): Map<K, number> {
    return this.#mask === 0 ? this.maps[0] : this.maps[spread(key) & this.#mask];
  }
}

/** An integer whose lowest bits differ between most keys. Equal for keys that a Map treats as equal. */
function spread(key: unknown): number {
  switch (typeof key) {
    case 'string':
      return spreadText(key);
    case 'number':
      return spreadNumber(key);
    case 'bigint':
      return mixed(Number(BigInt.asIntN(32, key)));
    default:
      return 0;
  }
}

/**
 * From seven characters: the last three, where ids usually are, the one before an ending such as `.html`, and three
 * from the middle. Reading all would take longer than the Map.
 */
function spreadText(key: string): number {
  const length = key.length;
  if (length < 6) return length === 0 ? 0 : key.charCodeAt(length - 1) + key.charCodeAt(length >> 1) * 31;
  let sum =
    key.charCodeAt(length - 1) + key.charCodeAt(length - 2) * 31 + key.charCodeAt(length - 3) * 31 ** 2;
  sum += key.charCodeAt(length - 6) * 31 ** 3;
  sum = Math.imul(sum, 31) + key.charCodeAt(length >> 1);
  sum = Math.imul(sum, 31) + key.charCodeAt(length >> 2);
  sum = Math.imul(sum, 31) + key.charCodeAt((length * 3) >> 2);
  return sum ^ (sum >>> 8);
}

const float = new Float64Array(1);
const floatWords = new Uint32Array(float.buffer);

function spreadNumber(key: number): number {
  // Also -0, which a Map treats as 0.
  if ((key | 0) === key) return mixed(key);
  // A Map treats all NaN as equal.
  if (Number.isNaN(key)) return 0;
  float[0] = key;
  return mixed(floatWords[0] ^ Math.imul(floatWords[1], 31));
}

/**
 * Moves all bits of an int32 into the lowest ones, in which ids in steps of 256 agree. The finalizer of MurmurHash3 by
 * A. Appleby.
 */
function mixed(bits: number): number {
  let mix = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  mix = Math.imul(mix ^ (mix >>> 13), 0xc2b2ae35);
  return mix ^ (mix >>> 16);
}

/**
 * Collects the keys that the near cache has served, until the next heartbeat reports them to their nodes. A node does not
 * see near-cache hits. Without these reports, it would evict the most popular keys as unused.
 *
 * The near cache adds each key at most once per REPORT_MS. If a node's list is full, the next hit of the key tries again,
 * so the most frequently read keys are reported first.
 */

/** How often a key that is in use is reported. */
export const REPORT_MS = 5_000;
/** These limits for one heartbeat allow 20,000 keys per node to be reported within REPORT_MS. */
const MAX_KEYS = 1_024;
const MAX_CHARS = 128 * 1024;

export class UsedKeys {
  readonly #ofNode = new Map<number, { readonly keys: string[]; chars: number }>();

  /** Returns false if the node's list is full. */
  add(node: number, key: string): boolean {
    const used = this.#ofNode.get(node) ?? { keys: [], chars: 0 };
    if (used.keys.length >= MAX_KEYS || used.chars >= MAX_CHARS) return false;
    used.keys.push(key);
    used.chars += key.length;
    this.#ofNode.set(node, used);
    return true;
  }

  /** Returns the node's list, and starts a new one. */
  take(node: number): readonly string[] {
    const keys = this.#ofNode.get(node)?.keys ?? [];
    this.#ofNode.delete(node);
    return keys;
  }
}

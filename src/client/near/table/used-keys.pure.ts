/**
 * Collects the keys that the near cache has served, until they are reported to their nodes. A node does not see
 * near-cache hits. Without these reports, it would evict the most popular keys as unused.
 *
 * The near cache adds each key at most once per REPORT_MS, and removes it together with its entry. Keys that do not fit
 * into a report wait for the next one.
 */

/** How often a key that is in use is reported. */
export const REPORT_MS = 5_000;
/** With these limits for one report, 80,000 keys per node can be reported within REPORT_MS. */
export const MAX_REPORTED_KEYS = 4_096;
const MAX_REPORTED_CHARS = 256 * 1024;
/** Reporting this many keys takes a minute. A key that finds its node's list full is left out until a later hit. */
const MAX_WAITING_KEYS = 1_000_000;

export class UsedKeys {
  readonly #ofNode = new Map<number, Set<string>>();

  add(node: number, key: string): void {
    const waiting = this.#ofNode.get(node) ?? new Set();
    if (waiting.size < MAX_WAITING_KEYS) this.#ofNode.set(node, waiting.add(key));
  }

  remove(node: number, key: string): void {
    this.#ofNode.get(node)?.delete(key);
  }

  removeNode(node: number): void {
    this.#ofNode.delete(node);
  }

  clear(): void {
    this.#ofNode.clear();
  }

  /** Returns the keys for one report, starting with those that have waited longest. */
  take(node: number): readonly string[] {
    const keys: string[] = [];
    let chars = 0;
    for (const key of this.#ofNode.get(node) ?? []) {
      if (keys.length >= MAX_REPORTED_KEYS || chars >= MAX_REPORTED_CHARS) break;
      keys.push(key);
      chars += key.length;
      this.remove(node, key);
    }
    return keys;
  }
}

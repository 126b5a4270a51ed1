/**
 * A fill never brings back an old value.
 *
 * - A node accepts a fill only with a valid token for its key, if the key was not written or deleted since the token
 *   was given, on any node.
 * - After a client changed the source and the key was deleted, no later read under a lease finds an older version.
 */
import { type Checker, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { loadedVersion } from '../source-database.js';

interface Grant {
  readonly key: string;
  readonly endsMs: number;
  /** How often the key had changed when the lease was granted. */
  readonly changes: number;
}

export class NoStaleFill implements Checker<ClusterFact> {
  readonly name = 'no-stale-fill';
  readonly #grants = new Map<string, Grant>();
  readonly #changes = new Map<string, number>();
  /** The oldest version that a read may find. */
  readonly #floors = new Map<string, number>();
  /** By read: that version when it began. */
  readonly #reads = new Map<number, number>();

  onFact(fact: ClusterFact): void {
    switch (fact.kind) {
      case 'granted': {
        const { key, token, endsMs } = fact;
        if (this.#grants.has(token)) throw new Violation(`the token ${token} was given twice`);
        this.#grants.set(token, { key, endsMs, changes: this.#changes.get(key) ?? 0 });
        break;
      }
      case 'wrote':
        if (fact.cause === undefined) this.#changes.set(fact.key, (this.#changes.get(fact.key) ?? 0) + 1);
        break;
      case 'filled':
        this.#checkFill(fact);
        break;
      case 'invalidated':
        this.#floors.set(fact.key, Math.max(fact.version, this.#floors.get(fact.key) ?? 0));
        break;
      case 'read-began':
        this.#reads.set(fact.id, this.#floors.get(fact.key) ?? 0);
        break;
      case 'read':
        this.#checkRead(fact);
        break;
    }
  }

  #checkFill({ key, token, monotonicMs }: Extract<ClusterFact, { kind: 'filled' }>): void {
    const grant = this.#grants.get(token);
    if (grant?.key !== key) throw new Violation(`${key} is filled with ${token}, which was never issued`);
    const changes = (this.#changes.get(key) ?? 0) - grant.changes;
    if (changes > 0)
      throw new Violation(
        `${key} is filled with ${token}, but was changed ${changes} times since that was issued`,
      );
    if (monotonicMs >= grant.endsMs)
      throw new Violation(
        `${key} is filled with ${token} ${Math.round(monotonicMs - grant.endsMs)} ms after its end`,
      );
  }

  #checkRead({ id, key, value, isUnderLease }: Extract<ClusterFact, { kind: 'read' }>): void {
    const floor = this.#reads.get(id) ?? 0;
    this.#reads.delete(id);
    if (!isUnderLease || value === undefined || loadedVersion(value) >= floor) return;
    throw new Violation(
      `a read of ${key} finds its version ${loadedVersion(value)}, after it was deleted for version ${floor}`,
    );
  }
}

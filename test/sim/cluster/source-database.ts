/**
 * The database from which the keys s0, s1 ... are loaded. It is always available. Each value contains its version and
 * the id of its loader, so values are unique.
 */

/** More than any client id. */
const VERSION_STEP = 1e10;

export class SourceDatabase {
  readonly #versions = new Map<string, number>();

  versionOf(key: string): number {
    return this.#versions.get(key) ?? 1;
  }

  /** Returns the new version. */
  change(key: string): number {
    const version = this.versionOf(key) + 1;
    this.#versions.set(key, version);
    return version;
  }
}

export function loadedValue(version: number, id: number): number {
  return version * VERSION_STEP + id;
}

/** 0 if the value was written, not loaded. */
export function loadedVersion(value: number): number {
  return Math.floor(value / VERSION_STEP);
}

/**
 * Takes `Catalog.definitions` apart, which is part of the stored format `pg1`.
 *
 *   this version                 OBJECTS/PRIVILEGES/SHADOWS
 *   cf564d47 and 9f074c66        OBJECTS/SHADOWS
 *
 * A change of the first fingerprint deletes the tag `definitions`. The others rarely change, so they have no tag, and a change of them
 * invalidates all values. An earlier reader that takes over finds another second fingerprint than its own, so it does that too.
 */

export interface Fingerprints {
  readonly privileges: string;
  readonly shadows: string;
}

/** Returns undefined unless a reader of this version has computed them. Earlier ones count roles and casts among the objects. */
export function fingerprintsIn(definitions: string | undefined): Fingerprints | undefined {
  const [, privileges, shadows] = definitions?.split('/') ?? [];
  return shadows === undefined ? undefined : { privileges, shadows };
}

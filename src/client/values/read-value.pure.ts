/** A value that has been read or loaded, together with its serialized form if the cache has that. */
export interface ReadValue {
  readonly value: unknown;
  readonly data: string | Uint8Array | undefined;
  /** The near cache sets this to true if it has frozen the whole value. */
  isFrozen?: boolean;
}

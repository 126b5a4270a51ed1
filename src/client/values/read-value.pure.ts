/** A value that has been read or loaded, together with its serialized form. Only plain JSON may lack that form. */
export interface ReadValue {
  readonly value: unknown;
  readonly data: string | Uint8Array | undefined;
  /** The near cache sets this to true if it has frozen the whole value. */
  isFrozen?: boolean;
}

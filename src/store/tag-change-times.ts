/**
 * When tags were last deleted or expired, so that no value is stored that was loaded before. Only the newest changes
 * are remembered by tag. All other tags count as changed when the newest forgotten change happened.
 */
const MAX_CHANGES = 4_096;

export class TagChanges {
  /** By id of the tag, the oldest change first. */
  readonly #changes = new Map<string, number>();
  /** The sequence of the newest forgotten change. */
  #forgotten = 0;

  /** `sequence`: that of the newest lease. */
  changed(id: string, sequence: number): void {
    this.#changes.delete(id);
    this.#changes.set(id, sequence);
    if (this.#changes.size <= MAX_CHANGES) return;
    for (const [oldest, before] of this.#changes) {
      this.#changes.delete(oldest);
      this.#forgotten = before;
      return;
    }
  }

  /** Whether the tag may have changed since this lease was granted. */
  hasChangedSince(id: string, sequence: number): boolean {
    return sequence <= (this.#changes.get(id) ?? this.#forgotten);
  }
}

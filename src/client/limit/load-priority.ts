/** A load becomes urgent as soon as a loader waits for it, even if another caller has started it. Urgent loads are admitted first. */
export class LoadPriority {
  isUrgent: boolean;
  /** The loader group sets this when it queues the load. */
  onRaised: (() => void) | undefined;

  constructor(isUrgent: boolean) {
    this.isUrgent = isUrgent;
  }

  raise(): void {
    if (this.isUrgent) return;
    this.isUrgent = true;
    this.onRaised?.();
  }
}

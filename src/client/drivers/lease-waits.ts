/**
 * Waits for leases that others hold, and wakes the key when one ends: after a push of the server (pushed-waits.ts), a
 * poll (polled-waits.ts), or the end of the lease. A woken reader has to read again, since the lease may have been
 * renewed.
 */
export interface LeaseWaits {
  /** Others hold the key's lease for `leaseMs`. */
  begin(key: string, leaseMs: number): void;
  /** Undefined: any key. */
  changed(key: string | undefined): void;
  close(): void;
}

/** Returns the rest of a key's leases in ms; 0 if there are none. */
export type Watch = (key: string) => Promise<number>;

/** Uses pushes while the server sends them, and polls otherwise. */
export class EitherWaits implements LeaseWaits {
  readonly #isTold: () => boolean;
  readonly #pushed: LeaseWaits;
  readonly #polled: LeaseWaits;

  constructor(isTold: () => boolean, pushed: LeaseWaits, polled: LeaseWaits) {
    this.#isTold = isTold;
    this.#pushed = pushed;
    this.#polled = polled;
  }

  begin(key: string, leaseMs: number): void {
    (this.#isTold() ? this.#pushed : this.#polled).begin(key, leaseMs);
  }

  changed(key: string | undefined): void {
    this.#pushed.changed(key);
    this.#polled.changed(key);
  }

  close(): void {
    this.#pushed.close();
    this.#polled.close();
  }
}

/**
 * A host, and what is kept for it while it is stopped. Each start is a new life, and a host without its old disk gets
 * a new id. Faults can overlap: a host is down or stopped while any of them lasts.
 */
import type { Random } from '#layers/base';
import type { NodeId } from '#layers/topology';
import type { SimClocks } from './clocks.js';
import type { SimDisk } from './disk.js';
import type { DiskContents, Effects, Life } from './program.js';

/** Arrived while the host was stopped. */
export type HeldInput<M> =
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: M }
  | { readonly kind: 'persist'; readonly number: number; readonly isKept: boolean }
  | { readonly kind: 'leave' | 'hang' | 'go-on' };

export interface LaterSend<M> {
  /** It is sent after this write. */
  readonly number: number;
  readonly to: NodeId;
  readonly message: M;
}

export class SimHost<M, D, F> {
  readonly index: number;
  /** Its first id. */
  readonly name: string;
  readonly isClient: boolean;
  readonly clocks: SimClocks;
  readonly disk: SimDisk<D>;
  readonly random: Random;
  readonly effects: Effects<M, D, F>;

  id: NodeId;
  disks = 0;
  hasLostDisk = false;
  /** With this disk. */
  starts = 0;
  /** The number of the last life, unique over all hosts; 0 before the first. */
  lifeNumber = 0;
  isUp = false;
  life: Life<M, D, F> | undefined;
  isStepping = false;
  /** It has received SIGTERM. */
  isLeaving = false;
  confirmedNumber = 0;
  laterSends: LaterSend<M>[] = [];

  /** How many faults keep it down, stopped, hanging or late. */
  downs = 0;
  stops = 0;
  hangs = 0;
  lates = 0;
  isTickHeld = false;
  heldInputs: HeldInput<M>[] = [];
  heldSends: { readonly to: NodeId; readonly message: M }[] = [];

  constructor(
    index: number,
    name: string,
    isClient: boolean,
    parts: Pick<SimHost<M, D, F>, 'clocks' | 'disk' | 'random'>,
    effectsOf: (host: SimHost<M, D, F>) => Effects<M, D, F>,
  ) {
    this.index = index;
    this.name = name;
    this.id = name;
    this.isClient = isClient;
    this.clocks = parts.clocks;
    this.disk = parts.disk;
    this.random = parts.random;
    this.effects = effectsOf(this);
  }

  /** For a new life. */
  findDisk(): DiskContents<D> {
    if (this.hasLostDisk) this.disk.wipe();
    const contents = this.disk.contents();
    if (!this.hasLostDisk && contents.kind !== 'damaged') return contents;
    this.disk.wipe();
    this.hasLostDisk = false;
    this.disks++;
    this.starts = 0;
    this.id = `${this.name}-${this.disks + 1}`;
    return contents;
  }

  /** Returns the messages that waited for this write and earlier ones. */
  endPersist(number: number): readonly LaterSend<M>[] {
    this.confirmedNumber = number;
    const waiting = this.laterSends;
    if (waiting.length === 0) return waiting;
    this.laterSends = waiting.filter((one) => one.number > number);
    return waiting.filter((one) => one.number <= number);
  }

  /** Ends the life; the disk remains. */
  forget(): void {
    this.isUp = false;
    this.life = undefined;
    this.isLeaving = false;
    this.stops = 0;
    this.hangs = 0;
    this.isTickHeld = false;
    this.confirmedNumber = 0;
    this.laterSends = [];
    this.heldInputs = [];
    this.heldSends = [];
  }
}

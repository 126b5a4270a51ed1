/**
 * Decides how often a Redis or Valkey cluster must be scanned while its slots move.
 *
 * A scan can miss a key that moves to a part of another primary that has already been scanned. During a long resharding,
 * some keys move during every scan, so waiting for a scan without any move could take hours. It is enough that each slot
 * stays in place during one of the scans. If no slot moves twice, that usually takes two scans.
 *
 * A slot that leaves and returns between two views shows only in the config epoch of its owner, which rises when a node
 * receives a slot. After the first scan, a new epoch is ignored if the node has gained other slots, because nodes that
 * receive slots in turns raise their epochs all the time. A slot would have to move three times to be missed that way.
 */
import { SLOT_COUNT } from '../../../base/index.js';
import { ClientError } from '../../errors/errors.js';
import { nodeLines } from './node-lines.js';

/** Only slots that keep moving need this many scans. The deletion then fails. */
const MAX_SCANS = 5;

/** The replies of the primaries to CLUSTER NODES. A reply is empty if the command is not allowed. */
export type Views = readonly string[];

export class Rescans {
  /** The slots whose keys may have escaped all scans so far. */
  #slots = Array.from({ length: SLOT_COUNT }, (_, slot) => slot);
  #scans = 0;
  /** The layouts at the start of the current scan, and of the one before it. */
  #start: Layout;
  #previous: Layout | undefined;

  /** The views must be from before the first scan. */
  constructor(views: Views) {
    this.#start = layoutOf(views);
  }

  /**
   * Call this with new views after each scan during which keys may have moved.
   *
   * @throws {ClientError} If keys may have escaped MAX_SCANS scans.
   */
  needsAnother(views: Views): boolean {
    const [previous, start, end] = [this.#previous, this.#start, layoutOf(views)];
    const receivers = new Set(end.owners.filter((id, slot) => id !== start.owners[slot]));
    this.#slots = this.#slots.filter((slot) => {
      const id = destinationOf(start, slot);
      if (id !== destinationOf(end, slot)) return true;
      // The slot has moved to another node, and is already on its way back.
      if (end.targets.has(slot) && end.owners[slot] !== start.owners[slot]) return true;
      // If the previous scan has covered the source of a migration, the keys that it missed are already at the target.
      if (start.targets.has(slot) && previous?.owners[slot] !== start.owners[slot]) return true;
      const hasNewEpoch = start.epochs.get(id) !== end.epochs.get(id);
      if (previous === undefined) return hasNewEpoch || !start.replying.has(id);
      return hasNewEpoch && !receivers.has(id);
    });
    this.#previous = start;
    this.#start = end;
    // The second scan is never skipped, because the caller may know of a move that the views do not show.
    if (++this.#scans > 1 && this.#slots.length === 0) return false;
    if (this.#scans < MAX_SCANS) return true;
    const message = `Some keys may not have been deleted, because their slots kept moving during ${MAX_SCANS} scans of the cluster. Try again.`;
    throw new ClientError('NODE_DOWN', message, { mayHaveRun: true });
  }
}

/** Nodes are identified by their ids. */
interface Layout {
  /** The owner of each slot, or an empty string if it is unknown. */
  readonly owners: readonly string[];
  /** The node to which each migrating slot is moving. */
  readonly targets: ReadonlyMap<number, string>;
  readonly epochs: ReadonlyMap<string, number>;
  /** The nodes that have sent the views. */
  readonly replying: ReadonlySet<string>;
}

function destinationOf({ owners, targets }: Layout, slot: number): string {
  return targets.get(slot) ?? owners[slot];
}

/** What a node says about itself overrides what others say about it. If two nodes claim a slot, the higher epoch wins. */
function layoutOf(views: Views): Layout {
  const all = views.flatMap(nodeLines);
  const replying = new Set(all.filter(({ isOwn }) => isOwn).map(({ id }) => id));
  const lines = all.filter(({ id, isOwn }) => isOwn || !replying.has(id)).sort((a, b) => a.epoch - b.epoch);
  const owners = new Array<string>(SLOT_COUNT).fill('');
  const targets = new Map<number, string>();
  for (const { id, ranges, migrations } of lines) {
    for (const { first, last } of ranges) owners.fill(id, first, last + 1);
    for (const { slot, target } of migrations) if (target !== undefined) targets.set(slot, target);
  }
  return { owners, targets, epochs: new Map(lines.map(({ id, epoch }) => [id, epoch])), replying };
}

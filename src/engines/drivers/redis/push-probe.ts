/**
 * Checks that a server really pushes invalidations, and that they arrive before later replies. Some managed services accept
 * CLIENT TRACKING without doing that. The probe tracks a key of its own, and then creates and deletes it. The key has the
 * name of a tag, so that scans and the `invalidate` event ignore it.
 */
import { textSlot } from '../../../base/index.js';
import type { Connection } from '../../connection/connection.js';
import { shortLivedTag, tagName } from '../../keys/tag-names.pure.js';
import { callSoon } from '../hit-confirmer.js';

/** The key expires by itself if the connection breaks before it is deleted. */
const TTL_MS = 1_000;
/** One name in 16,384 is in a given slot, so this many attempts practically always find one. */
const MAX_ATTEMPTS = 500_000;

export class PushProbe {
  readonly #connection: Connection;
  readonly #firstName: string;
  #name: string | undefined;
  #hasArrived = false;
  /** The probe does not run again, because its writes would hold up all reads while the server pauses writes for a failover. */
  #hasPassed = false;

  /** @param prefix The `prefix` option of the cache, to which the user's permissions may be limited. */
  constructor(connection: Connection, prefix: string) {
    this.#connection = connection;
    this.#firstName = tagName(prefix, shortLivedTag('\0probe'));
  }

  /** Call this for each invalidation. */
  pushed(name: string | undefined): void {
    if (name !== undefined && name === this.#name) this.#hasArrived = true;
  }

  /** @param besideKey In a cluster, pass a key of the node, so that the probe uses the same slot. */
  async run(deadlineMs: number, besideKey?: string): Promise<boolean> {
    if (this.#hasPassed) return true;
    const name = besideKey === undefined ? this.#firstName : this.#nameInSlot(textSlot(besideKey));
    const connection = this.#connection;
    const hasArrived = (): boolean => this.#hasArrived;
    this.#name = name;
    this.#hasArrived = false;
    const [, , , isPushed] = await Promise.all([
      callSoon(connection, ['CLIENT', 'CACHING', 'YES'], deadlineMs, hasArrived),
      callSoon(connection, ['GET', name], deadlineMs, hasArrived),
      callSoon(connection, ['SET', name, '', 'PX', TTL_MS], deadlineMs, hasArrived),
      callSoon(connection, ['UNLINK', name], deadlineMs, hasArrived),
    ]);
    this.#hasPassed = isPushed;
    return isPushed;
  }

  #nameInSlot(slot: number): string {
    let suffix = 0;
    while (suffix < MAX_ATTEMPTS && textSlot(this.#firstName + suffix) !== slot) suffix++;
    return this.#firstName + suffix;
  }
}

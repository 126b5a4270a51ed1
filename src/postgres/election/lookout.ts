/**
 * Watches the cache, so that the election has to poll PostgreSQL only rarely. The reader and the spare each renew a short-lived key:
 *
 *   the key of the reader    its position in the log, in megabytes    watched by the spare
 *   the key of the spare     the ID of its process                    watched by all others
 *
 * These keys decide nothing. If one is missing or has changed, its watchers ask PostgreSQL for the state of the slots.
 */
import type { FollowerServices } from '../coordination/follower-services.js';
import { DOZE_MS, type Marks } from '../trust/marks.js';
import type { CacheIdentity } from './cache-identity.js';
import { COPY_INTERVAL_MS, type Role } from './election.pure.js';

/** The reader and the spare must call `look` this often. Together with the lifetime of a key, that bounds a takeover while nobody writes. */
export const RENEW_MS = 250;
const KEY_TTL_MS = 700;
/** While marks arrive, the reader polls this often, and at least twice within `maxLag`. */
const READER_POLL_MS = 2_500;
/** With each megabyte of the log, the spare copies the slot, and the size of the slots is checked. */
const LOG_UNIT_BITS = 20n;

/** What the election knows from its last poll. */
export interface ElectionState {
  readonly role: Role;
  /** False if this process has lost its session, or is waiting although a slot is free. */
  readonly isSettled: boolean;
  /** See `LogReader`. It is undefined unless this process is the reader. */
  readonly reader: { readonly lsn: bigint; readonly isInDemand: boolean } | undefined;
}

export class Lookout {
  readonly #services: FollowerServices;
  readonly #marks: Marks;
  readonly #identity: CacheIdentity;
  /** When PostgreSQL was last polled, and what the cache showed just before. */
  #polled: { readonly atMs: number; readonly role: Role; readonly sign: string | undefined } | undefined;

  constructor(services: FollowerServices, marks: Marks, identity: CacheIdentity) {
    this.#services = services;
    this.#marks = marks;
    this.#identity = identity;
  }

  /** The election must poll unless this resolves to 'calm'. After 'alarmed', it should look again soon. */
  async look(state: ElectionState): Promise<'calm' | 'due' | 'alarmed'> {
    const { role } = state;
    const sign = await this.#exchangeSigns(state);
    const isAlarmed = this.isAlarmed(state, sign);
    if (!isAlarmed && !this.#isDue(state, sign)) return 'calm';
    this.#polled = { atMs: this.#services.now(), role, sign };
    // The next reader has to learn what this process needs, and only a process whose marks are confirmed may become the spare.
    if (sign === undefined || (isAlarmed && role === 'waiting')) this.#marks.use();
    return isAlarmed ? 'alarmed' : 'due';
  }

  /** Makes the next look ask for a poll. */
  alarm(): void {
    this.#polled = undefined;
  }

  /** Tells the spare that a write of this process is waiting, so that it need not wait for the reader's key to expire. */
  alarmSpare(): void {
    const { role, sign } = this.#polled ?? {};
    if (role === 'waiting' && sign !== undefined) this.#services.channel.reportOverdue(sign);
  }

  /** Returns true if a slot may have changed hands since the last poll. This is public so that a mutant can override it. */
  isAlarmed({ role, isSettled }: ElectionState, sign: string | undefined): boolean {
    const { problems, now } = this.#services;
    const polled = this.#polled;
    const isTroubled = problems.failure !== undefined || now() - this.#marks.trust.waitingSinceMs > RENEW_MS;
    if (isTroubled || !isSettled || sign === undefined || polled?.role !== role) return true;
    return role === 'waiting' && sign !== polled.sign;
  }

  #isDue({ role, reader }: ElectionState, sign: string | undefined): boolean {
    const { now, maxLagMs } = this.#services;
    const ageMs = now() - (this.#polled?.atMs ?? Number.NEGATIVE_INFINITY);
    if (sign !== this.#polled?.sign) return ageMs >= (role === 'spare' ? COPY_INTERVAL_MS : 2 * RENEW_MS);
    return ageMs >= (reader?.isInDemand ? Math.min(READER_POLL_MS, maxLagMs / 2) : DOZE_MS);
  }

  /** Renews the key of this process, and resolves to what it watches. For the reader, that includes its position and the ID of the cache. */
  async #exchangeSigns({ role, reader }: ElectionState): Promise<string | undefined> {
    const { keys, process } = this.#services;
    const own = reader === undefined ? process : `${reader.lsn >> LOG_UNIT_BITS}`;
    // If the cache fails, the poll reports that.
    if (role !== 'waiting') keys.reportAlive(role, own, KEY_TTL_MS).catch(() => {});
    const other = keys.signOfLife(role === 'spare' ? 'reader' : 'spare').catch(() => undefined);
    if (role !== 'reader') return other;
    return (await this.#identity.refresh()) ? `${this.#identity.id} ${own} ${await other}` : undefined;
  }
}

/**
 * Judges where an address leads, from rounds of samples. A sample is the server that one further connection has reached.
 *
 *   the own server   the samples                                  conclusion
 *   a replica        a primary                                    Move to that primary.
 *   any              two different primaries, counting the own    The address is split: no server has all invalidations.
 *   any              one primary only, for AGREEING_ROUNDS        The split is over. Move there, unless it is the own server.
 *
 * The own server must be identified after the samples. That proves that both were running at the same time, so a restart is not
 * mistaken for a split. A replica among the samples means nothing, because it acknowledges no invalidation.
 */

/** A load balancer that picks one of two servers at random passes this many rounds of two samples once in 500,000 tries. */
export const AGREEING_ROUNDS = 10;
export const FIRST_PAUSE_MS = 1_000;
/** While nothing is wrong, the pause between rounds doubles up to this limit. */
export const MAX_PAUSE_MS = 60_000;

export interface Sample {
  /** Identifies a run of a server. It is undefined for a proxy, and if the user may not call INFO. */
  readonly id: string | undefined;
  readonly isReplica: boolean;
}

export class AddressSamples {
  isSplit = false;
  /** The time from the latest round to the next one. */
  pauseMs = FIRST_PAUSE_MS / 2;
  #agreedId: string | undefined;
  #agreeingRounds = 0;

  /** Returns the sample to whose server the client should move, if there is one. */
  record<S extends Sample>(own: Sample, samples: readonly S[]): S | undefined {
    const primaries = samples.filter(({ isReplica }) => !isReplica);
    const ids = idsOf(primaries);
    const [onlyId] = ids.size === 1 ? ids : [];
    this.#agreeingRounds =
      onlyId === undefined ? 0 : onlyId === this.#agreedId ? this.#agreeingRounds + 1 : 1;
    this.#agreedId = onlyId;
    const hasSeveral = idsOf(own.isReplica ? primaries : [own, ...primaries]).size > 1;
    if (hasSeveral && !this.isSplit) this.#agreeingRounds = 0;
    const isSettled = this.#agreeingRounds >= AGREEING_ROUNDS;
    this.isSplit = (this.isSplit || hasSeveral) && !isSettled;
    this.pauseMs = this.isSplit || own.isReplica ? FIRST_PAUSE_MS : Math.min(2 * this.pauseMs, MAX_PAUSE_MS);
    return own.isReplica || (isSettled && hasSeveral) ? primaries[0] : undefined;
  }
}

function idsOf(samples: readonly Sample[]): Set<string> {
  return new Set(samples.flatMap(({ id }) => id ?? []));
}

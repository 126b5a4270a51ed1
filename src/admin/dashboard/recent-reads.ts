/**
 * Computes the hit ratio that the dashboard shows as a number. In light traffic, the few reads of one second say nothing,
 * so it covers about a minute.
 *
 * The hits and misses of a node are the totals of `INFO prefixes`. They therefore agree with the table of prefixes, even
 * if the dashboard has only just started. The nodes do not average the hits in near caches, so this class
 * does that in the same way.
 */
import type { HitRatios } from '../../dashboard/index.js';
import { PREFIX_WINDOW_MS } from '../../store/index.js';
import { prefixesIn } from '../prefixes/prefix-table.js';
import { hitRatiosOf, type NodeLoad } from './node-reading.js';

const FIELDS = ['hits', 'misses', 'nearHits'] as const;

export class RecentReads {
  /** This is a rate per second. */
  #nearHits = 0;
  /** The weight of all updates so far. It grows from 0 to 1, so that the first averages are not too low. */
  #weight = 0;
  #updatedMs: number | undefined;
  #lastReadMs: number | undefined;

  /** Call this once for each reading of the nodes, with the time of a monotonic clock. */
  update(nodes: readonly NodeLoad[], nowMs: number): HitRatios {
    const reads = { hits: 0, misses: 0, nearHits: 0 };
    let latestNearHits = 0;
    for (const { reading, traffic } of nodes) {
      if (reading === undefined || traffic === undefined) continue;
      if (FIELDS.some((field) => traffic[field] > 0)) this.#lastReadMs = nowMs;
      const total = prefixesIn({ infoFields: reading.info }).find(({ prefix }) => prefix === '')?.usage;
      reads.hits += total?.hits ?? 0;
      reads.misses += total?.misses ?? 0;
      latestNearHits += traffic.nearHits;
    }
    const elapsedMs = nowMs - (this.#updatedMs ?? nowMs);
    this.#updatedMs = nowMs;
    this.#lastReadMs ??= nowMs;
    const added = 1 - Math.exp(-elapsedMs / PREFIX_WINDOW_MS);
    this.#weight += added * (1 - this.#weight);
    if (added > 0) this.#nearHits += (latestNearHits - this.#nearHits) * (added / this.#weight);
    reads.nearHits = this.#nearHits;
    // The averages never quite reach 0, so they would show a ratio long after the last read.
    const isIdle = nowMs - this.#lastReadMs > PREFIX_WINDOW_MS;
    const isUnknown = nodes.every(({ traffic }) => traffic === undefined);
    return isIdle || isUnknown ? { hitRatio: null, nearRatio: null } : hitRatiosOf(reads);
  }
}

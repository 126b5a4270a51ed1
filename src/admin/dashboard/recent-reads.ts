/**
 * Computes the hit ratio that the dashboard shows as a number. In light traffic, the few reads of one second say nothing,
 * so it covers about a minute.
 *
 * The hits and misses of a node are the totals of `INFO prefixes`. They therefore agree with the table of prefixes, even
 * if the dashboard has only just started. What the nodes do not average themselves is averaged here in the same way:
 * the hits in near caches, and the reads of older nodes that do not count by prefix.
 */
import type { HitRatios } from '../../dashboard/index.js';
import { PREFIX_WINDOW_MS } from '../../store/index.js';
import { prefixesIn } from '../prefixes/prefix-table.js';
import { hitRatiosOf, type NodeLoad } from './node-reading.js';

const FIELDS = ['hits', 'misses', 'nearHits'] as const;

export class RecentReads {
  /** These are rates per second. */
  readonly #averages = { hits: 0, misses: 0, nearHits: 0 };
  /** The weight of all updates so far. It grows from 0 to 1, so that the first averages are not too low. */
  #weight = 0;
  #updatedMs: number | undefined;
  #lastReadMs: number | undefined;

  /** Call this once for each reading of the nodes, with the time of a monotonic clock. */
  update(nodes: readonly NodeLoad[], nowMs: number): HitRatios {
    const reads = { hits: 0, misses: 0, nearHits: 0 };
    const latest = { ...reads };
    for (const { reading, traffic } of nodes) {
      if (reading === undefined || traffic === undefined) continue;
      if (FIELDS.some((field) => traffic[field] > 0)) this.#lastReadMs = nowMs;
      const total = prefixesIn({ infoFields: reading.info }).find(({ prefix }) => prefix === '')?.usage;
      for (const field of FIELDS) {
        if (total === undefined || field === 'nearHits') latest[field] += traffic[field];
        else reads[field] += total[field];
      }
    }
    const elapsedMs = nowMs - (this.#updatedMs ?? nowMs);
    this.#updatedMs = nowMs;
    this.#lastReadMs ??= nowMs;
    const added = 1 - Math.exp(-elapsedMs / PREFIX_WINDOW_MS);
    this.#weight += added * (1 - this.#weight);
    for (const field of FIELDS) {
      if (added > 0)
        this.#averages[field] += (latest[field] - this.#averages[field]) * (added / this.#weight);
      reads[field] += this.#averages[field];
    }
    // The averages never quite reach 0, so they would show a ratio long after the last read.
    const isIdle = nowMs - this.#lastReadMs > PREFIX_WINDOW_MS;
    const isUnknown = nodes.every(({ traffic }) => traffic === undefined);
    return isIdle || isUnknown ? { hitRatio: null, nearRatio: null } : hitRatiosOf(reads);
  }
}

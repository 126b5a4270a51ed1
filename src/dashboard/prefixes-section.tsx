/** Who uses the cache? The memory and the traffic of the largest key prefixes. */
import type { JSX } from 'preact';
import { readableBytes, readableCount, readableShare } from '../base/index.js';
import type { PageState, PrefixRow } from './page-state.js';
import { Prose, Scroller, Section } from './parts.js';

const INDENT_PX = 16;

export function PrefixesSection({ state }: { readonly state: PageState }): JSX.Element {
  const { rows, totalBytes, gaps } = state.prefixes;
  const nearPercent = Math.round(100 * (state.lastMinute.nearRatio ?? 0));
  const nearNote = `Near caches served ${nearPercent}% of all reads. This table counts only the reads that reached a node, so its hit ratios can be lower.`;
  const notes = nearPercent > 0 && rows.length > 0 ? [nearNote, ...gaps] : gaps;
  const aside = <p class="muted">Estimates by key prefix, with rates over about a minute</p>;
  return (
    <Section name="prefixes" title="Who uses the cache?" aside={rows.length > 0 && aside}>
      {rows.length === 0 ? (
        <p class="muted">When the nodes report keys, their largest prefixes appear here.</p>
      ) : (
        <Scroller label="Largest prefixes">
          <table>
            <thead>
              <tr>
                <th scope="col">Prefix</th>
                <th scope="col" class="wide">
                  Share of memory
                </th>
                {['Memory', 'Added/s', 'Hits/s', 'Misses/s', 'Hit ratio', 'Evicted/s'].map((heading) => (
                  <th key={heading} scope="col" class="number">
                    {heading}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {rows.map((row) => (
                <Row key={row.name} row={row} totalBytes={totalBytes} />
              ))}
            </tbody>
          </table>
        </Scroller>
      )}
      {notes.length > 0 && (
        <p class="aside-note">
          <Prose text={notes.join(' ')} />
        </p>
      )}
    </Section>
  );
}

function Row({ row, totalBytes }: { readonly row: PrefixRow; readonly totalBytes: number }): JSX.Element {
  const { name, depth, isFlooding, holdsQueries, bytes, addedBytes, hits, misses, evictions } = row;
  return (
    <tr class={`${depth > 0 ? 'nested' : ''} ${isFlooding ? 'warning' : ''}`}>
      <th scope="row" style={{ paddingLeft: `${INDENT_PX * depth}px` }}>
        <bdi>{name}</bdi> {holdsQueries && <span class="tag neutral">Cached queries</span>}{' '}
        {isFlooding && <span class="tag">Pushing out others</span>}
      </th>
      <td class="wide">
        <div class="portion">
          <span class="bar">{bytes > 0 && <span style={{ width: `${(100 * bytes) / totalBytes}%` }} />}</span>
          <span class="number">{readableShare(bytes, totalBytes)}</span>
        </div>
      </td>
      <td class="number">{readableBytes(bytes)}</td>
      <td class="number">{readableBytes(addedBytes)}</td>
      <td class="number">{readableCount(hits)}</td>
      <td class="number">{readableCount(misses)}</td>
      <td class="number">{readableShare(hits, hits + misses)}</td>
      <td class="number">{readableCount(evictions)}</td>
    </tr>
  );
}

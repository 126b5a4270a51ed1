/** What would more memory buy? The estimated miss ratio at other memory limits, under both eviction policies. */
import type { JSX } from 'preact';
import { readableShare } from '../base/index.js';
import type { MissForecast } from './page-state.js';
import { Prose, Section } from './parts.js';

const TITLE = 'What would more memory buy?';
/** The points lie between these heights, in percent from the top of the drawing. */
const TOP = 16;
const BOTTOM = 100;

export function MemorySection({ forecast }: { readonly forecast: MissForecast | null }): JSX.Element | null {
  if (forecast === null) return null;
  const [headline, ...others] = forecast.sentences;
  if (forecast.curves.length === 0)
    return (
      <Section name="memory" title={TITLE}>
        <p class="muted">Too little data. The estimate appears when enough keys have been read and missed.</p>
      </Section>
    );
  return (
    <Section name="memory" title={TITLE} aside={<p class="muted">Estimated from a sample of the keys</p>}>
      <div class="forecast">
        <div>
          <p class="headline">{headline}</p>
          {others.map((sentence) => (
            <p key={sentence} class="muted">
              <Prose text={sentence} />
            </p>
          ))}
        </div>
        <Curves curves={forecast.curves} />
      </div>
    </Section>
  );
}

/** The drawing is above a table of its numbers, and has one point over the middle of each column. */
function Curves({ curves }: Pick<MissForecast, 'curves'>): JSX.Element {
  const [{ points: sizes }] = curves;
  const most = Math.max(...curves.flatMap(({ points }) => points.map(({ missRatio }) => missRatio))) || 1;
  const x = (i: number): string => `${(100 * (i + 0.5)) / sizes.length}%`;
  const y = (missRatio: number): string => `${BOTTOM - ((BOTTOM - TOP) * missRatio) / most}%`;
  const classOf = (curve: number): string => (curve === 0 ? 'in-use' : 'other');
  return (
    <div class="curves">
      <svg aria-hidden="true">
        {curves
          .map(({ policy, points }, curve) => (
            <g key={policy} class={classOf(curve)}>
              {points.slice(1).map(({ missRatio }, i) => (
                <line key={i} x1={x(i)} y1={y(points[i].missRatio)} x2={x(i + 1)} y2={y(missRatio)} />
              ))}
              {points.map(({ memory, missRatio }, i) => (
                <circle key={memory} cx={x(i)} cy={y(missRatio)} r={memory === 1 && curve === 0 ? 5.5 : 3} />
              ))}
            </g>
          ))
          .reverse()}
      </svg>
      <table>
        <thead>
          <tr>
            <th scope="col">Miss ratio</th>
            {sizes.map(({ memory }) => (
              <th key={memory} scope="col">
                {memory === 1 ? 'Now' : `${memory}×`}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {curves.map(({ policy, points }, curve) => (
            <tr key={policy} class={classOf(curve)}>
              <th scope="row">
                {policy}
                {curve === 0 && <span class="unseen"> (in use)</span>}
              </th>
              {points.map(({ memory, missRatio }) => (
                <td key={memory}>{readableShare(missRatio, 1)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** What is hot? The busiest keys, and how the hot ones are being relieved. */
import type { JSX } from 'preact';
import { readableCount } from '../base/index.js';
import type { LiveState } from './live-state.js';
import type { HotKeyView } from './page-state.js';
import { Empty, Icon, Prose, Scroller, Section } from './parts.js';

/** No key is hot below this many operations per second, so a full bar stands for at least as many. */
const HOT_RATE = 500;

interface Props {
  readonly state: LiveState;
  readonly onLocate: (key: HotKeyView) => void;
}

export function HotKeysSection({ state, onLocate }: Props): JSX.Element {
  const { hot, health, layout, samples } = state;
  const { keys, gap } = hot;
  const count = keys.filter(({ isHot }) => isHot).length;
  const verdict =
    count === 0
      ? 'No key is hot. These are the busiest.'
      : `${count} ${count === 1 ? 'key is' : 'keys are'} hot`;
  const most = Math.max(HOT_RATE, ...keys.map(({ reads, writes }) => reads + writes));
  const locate = (key: HotKeyView): void => {
    onLocate(key);
    document.getElementById('key')?.focus();
  };
  if (keys.length === 0) {
    const isUnknown = health.isCutOff || layout === null;
    const hasNearHits = (samples.at(-1)?.nearRatio ?? 0) > 0;
    const title = hasNearHits ? 'No key is hot at the nodes' : 'No key is hot';
    const text = hasNearHits
      ? 'Near caches are serving reads. A client that keeps all keys in its near cache does not count its reads by key.'
      : "When there is traffic, the busiest keys that the dashboard's user may see appear here.";
    return (
      <Section name="hot" title="What is hot?">
        <Empty title={gap || isUnknown ? 'The hot keys are not known' : title} text={gap || text} />
      </Section>
    );
  }
  return (
    <Section name="hot" title="What is hot?" aside={<p class="muted">{verdict}</p>}>
      <Scroller label="Busiest keys">
        <table>
          <thead>
            <tr>
              <th scope="col">Key</th>
              <th scope="col" class="wide">
                Traffic
              </th>
              <th scope="col" class="number">
                Reads/s
              </th>
              <th scope="col" class="number">
                Writes/s
              </th>
            </tr>
          </thead>
          <tbody>
            {keys.map((key) => (
              <Row key={`${key.db} ${key.slot} ${key.name}`} hotKey={key} most={most} onLocate={locate} />
            ))}
          </tbody>
        </table>
      </Scroller>
      {gap !== '' && (
        <p class="gap">
          <Prose text={gap} />
        </p>
      )}
    </Section>
  );
}

interface RowProps {
  readonly hotKey: HotKeyView;
  /** The operations per second that fill the bar. */
  readonly most: number;
  readonly onLocate: Props['onLocate'];
}

function Row({ hotKey, most, onLocate }: RowProps): JSX.Element {
  const { name, db, reads, writes, isHot, tone, relief } = hotKey;
  return (
    <tr class={isHot ? 'is-hot' : ''}>
      <th scope="row">
        <div class="key-line">
          <button type="button" title="Show where this key lives" onClick={() => onLocate(hotKey)}>
            {name}
          </button>
          {db !== 0 && <span class="muted">db {db}</span>}
          {isHot && (
            <span class="tag">
              <Icon name="flame" />
              Hot
            </span>
          )}
        </div>
        {relief !== '' && <p class={`relief ${tone}`}>{relief}</p>}
      </th>
      <td class="wide">
        <span class="bar">
          <span style={{ width: `${(100 * (reads + writes)) / most}%` }} />
        </span>
      </td>
      <td class="number">{readableCount(reads)}</td>
      <td class="number">{readableCount(writes)}</td>
    </tr>
  );
}

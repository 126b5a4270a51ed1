/** What happened? The timeline, and the notice that shows the result of an action. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { EventView } from './page-state.js';
import { clockText, Empty, Icon, Scroller, Section } from './parts.js';

/** A notice disappears after this time. It stays in the timeline. */
const NOTICE_MS = 20_000;

export function TimelineSection(props: {
  readonly events: readonly EventView[];
  readonly nowMs: number;
}): JSX.Element {
  const { events, nowMs } = props;
  return (
    <Section name="timeline" title="What happened?">
      {events.length === 0 ? (
        <Empty
          title="Nothing so far"
          text="Failures, restarts, slot moves and hot keys appear here as they happen."
        />
      ) : (
        <Scroller label="Events, newest first">
          <ol>
            {events.map(({ id, atMs, tone, text }) => (
              <li key={id} class={tone}>
                <time>{timeText(atMs, nowMs)}</time>
                <p>{text}</p>
              </li>
            ))}
          </ol>
        </Scroller>
      )}
    </Section>
  );
}

export function Notice({
  notice,
  nowMs,
}: {
  readonly notice: EventView | null;
  readonly nowMs: number;
}): JSX.Element {
  const [dismissed, dismiss] = useState('');
  const isShown = notice !== null && notice.id !== dismissed && nowMs - notice.atMs < NOTICE_MS;
  // The outer element always exists, because screen readers announce only changes within one.
  return (
    <div role="status">
      {isShown && (
        <div key={notice.id} class={`notice ${notice.tone}`}>
          <p>{notice.text}</p>
          <button type="button" aria-label="Dismiss" onClick={() => dismiss(notice.id)}>
            <Icon name="bad" />
          </button>
        </div>
      )}
    </div>
  );
}

const dayFormat = new Intl.DateTimeFormat('en-US', { month: 'short', day: 'numeric' });

/** An event of an earlier day shows its date too. */
function timeText(atMs: number, nowMs: number): string {
  const isToday = new Date(atMs).toDateString() === new Date(nowMs).toDateString();
  return isToday ? clockText(atMs) : `${dayFormat.format(atMs)} ${clockText(atMs)}`;
}

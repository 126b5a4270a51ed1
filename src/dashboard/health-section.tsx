/** Is it healthy? The status line, and the findings of the doctor with their remedies. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { type FindingView, type Health, INITIAL_STATE } from './page-state.js';
import { Icon, Prose } from './parts.js';

/** More findings are shown only on request, so that a failure does not push the ring off the screen. */
const SHOWN_FINDINGS = 1;
/** A longer remedy is cut off after two lines until the user asks for more. */
const SHORT_REMEDY = 170;

export function HealthSection({ health }: { readonly health: Health }): JSX.Element {
  const { tone, title, sentence, findings } = health;
  const [isOpen, setOpen] = useState(false);
  const isWaiting = title === INITIAL_STATE.health.title;
  const more = findings.length - SHOWN_FINDINGS;
  const hasMore = more > 0 || findings[0]?.remedy.length > SHORT_REMEDY;
  return (
    <section class={`card health ${tone}`} aria-label="Health">
      <div class="verdict" role="status">
        <span class="emblem">
          <Icon name={isWaiting ? 'waiting' : tone} />
        </span>
        <div>
          <h2>{title}</h2>
          <p>{sentence}</p>
        </div>
      </div>
      <div class="findings">
        <ul class={hasMore && !isOpen ? 'folded' : ''}>
          {(isOpen ? findings : findings.slice(0, SHOWN_FINDINGS)).map((finding, i) => (
            <Finding key={i} finding={finding} />
          ))}
          {findings.length === 0 && !isWaiting && (
            <li class="good">
              <span class="tag">Doctor</span>
              <p>No problems or risks were found.</p>
            </li>
          )}
        </ul>
        {hasMore && (
          <button type="button" class="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {isOpen ? 'Show less' : more > 0 ? `${more} more` : 'Show all'}
          </button>
        )}
      </div>
    </section>
  );
}

function Finding({ finding: { level, what, remedy } }: { readonly finding: FindingView }): JSX.Element {
  return (
    <li class={level === 'wrong' ? 'bad' : 'warning'}>
      <span class="tag">{level === 'wrong' ? 'Problem' : 'Risk'}</span>
      <div>
        <p>
          <Prose text={what} />
        </p>
        <p class="muted">
          <Prose text={remedy} />
        </p>
      </div>
    </li>
  );
}

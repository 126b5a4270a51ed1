/** The small components and formats that several sections of the page share. */
import type { ComponentChildren, JSX } from 'preact';
import type { Tone } from './page-state.js';

/** The number of colors for shards in styles/colors.css. */
const SHARD_COLORS = 8;

/** The paths of the icons, each in a square of 24 units. */
export const icons = {
  good: 'M5 12.5l4.5 4.5L19 7.5',
  neutral: 'M4 9h15l-4-4M20 15H5l4 4',
  warning: 'M12 6v7.5M12 18v.1',
  bad: 'M7 7l10 10M17 7L7 17',
  waiting: 'M6 12h.1M12 12h.1M18 12h.1',
  search: 'M10.5 17a6.5 6.5 0 1 0 0-13 6.5 6.5 0 0 0 0 13zM15.5 15.5L20 20',
  killPrimary: 'M13 3L5 14h6l-1 7 8-11h-6z',
  addShard: 'M12 5v14M5 12h14',
  link: 'M8 16L17 7M9 7h8v8',
  flame: 'M12 3c1 4 6 6 6 11.5a6 6 0 0 1-12 0c0-2 1-3.5 2.5-5C9 11 10 11.5 10.5 11.5c0-3 0-6 1.5-8.5z',
} as const satisfies Record<Tone, string> & Record<string, string>;

export function Icon({ name }: { readonly name: keyof typeof icons }): JSX.Element {
  return (
    <svg class={`icon icon-${name}`} viewBox="0 0 24 24" aria-hidden="true">
      <path d={icons[name]} />
    </svg>
  );
}

interface SectionProps {
  readonly name: string;
  readonly title: string;
  /** It tells apart several sections with one title. */
  readonly label?: string;
  /** It is shown beside the title. */
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Section({ name, title, label = title, aside, children }: SectionProps): JSX.Element {
  return (
    <section class={`card ${name}`} aria-label={label}>
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  );
}

/** A box that scrolls if its content is long. It can be focused, so that it scrolls by keyboard too. */
export function Scroller(props: {
  readonly label: string;
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: Safari does not let a keyboard scroll it otherwise.
    <section class="scroller" aria-label={props.label} tabIndex={0}>
      {props.children}
    </section>
  );
}

/** Stands in for content that does not exist, and says why. */
export function Empty({ title, text }: { readonly title: string; readonly text: string }): JSX.Element {
  return (
    <div class="empty">
      <strong>{title}</strong>
      <p>
        <Prose text={text} />
      </p>
    </div>
  );
}

/** Renders a string, and formats the parts between backticks as code. */
export function Prose({ text }: { readonly text: string }): JSX.Element {
  return <>{text.split('`').map((part, i) => (i % 2 === 0 ? part : <code key={i}>{part}</code>))}</>;
}

/** Returns the class that sets the color `--shard`. */
export function shardClass(id: number | null): string {
  return id === null ? '' : `shard-${(id - 1) % SHARD_COLORS}`;
}

export function clockText(atMs: number): string {
  return new Date(atMs).toTimeString().slice(0, 8);
}

export function numberText(value: number): string {
  return value.toLocaleString('en-US');
}

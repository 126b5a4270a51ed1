/** Where is my data? The ring, the shards and the machines, and a field that finds the place and the type of a key. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { textSlot } from '../base/index.js';
import { type LiveState, ownUrl } from './live-state.js';
import { Machines } from './machines.js';
import { KEY_HEADER, type Layout } from './page-state.js';
import { Empty, Icon, numberText, Section } from './parts.js';
import { Ring } from './ring.js';
import { ShardTable } from './shard-table.js';

/** What the user is looking for: a key or a shard. */
export interface Pointer {
  /** The content of the search field. The slot is computed here, and the key is sent only when the user presses Enter. */
  readonly typed: string;
  /** The slot of a hot key, whose name may be escaped or abbreviated. */
  readonly slot?: number;
  readonly shard?: number;
}

interface Props {
  readonly state: LiveState;
  readonly pointer: Pointer;
  readonly onPoint: (pointer: Pointer) => void;
}

export function DataSection({ state: { layout, ring, hot }, pointer, onPoint }: Props): JSX.Element {
  const [answer, setAnswer] = useState<{ readonly pointer: Pointer; readonly text: string }>();
  if (layout === null)
    return (
      <Section name="data" title="Where is my data?">
        <Empty
          title="No ring yet"
          text="The shards and machines appear here as soon as a node reports them."
        />
      </Section>
    );
  const slot = pointer.slot ?? (pointer.typed === '' ? undefined : textSlot(pointer.typed));
  const owner =
    slot === undefined ? undefined : ring.find(([first, last]) => first <= slot && slot <= last)?.[2];
  const chosen = owner ?? layout.shards.find(({ id }) => id === pointer.shard)?.id;
  const choose = (shard: number): void => onPoint(shard === chosen ? { typed: '' } : { typed: '', shard });
  // The name of a hot key may be escaped or abbreviated, in which case it has another slot than the key itself.
  const isExact = pointer.typed !== '' && textSlot(pointer.typed) === slot;
  const typeText = answer?.pointer === pointer ? answer.text : 'Press Enter in the field for its type.';
  const askForType = async ({ key }: KeyboardEvent): Promise<void> => {
    if (key === 'Enter' && isExact) setAnswer({ pointer, text: await fetchTypeText(pointer.typed) });
  };
  const finder = (
    <div class="finder">
      <output for="key">
        {slot !== undefined && placeText(slot, owner, layout)}
        {isExact && ` ${typeText}`}
      </output>
      <label>
        <Icon name="search" />
        <input
          id="key"
          type="search"
          aria-label="Find a key"
          placeholder="Type a key to see where it lives"
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          value={pointer.typed}
          onKeyDown={askForType}
          onInput={({ currentTarget }) => onPoint({ typed: currentTarget.value })}
        />
      </label>
    </div>
  );
  return (
    <Section name="data" title="Where is my data?" aside={finder}>
      <div class="data-body">
        <Ring layout={layout} ranges={ring} hotKeys={hot.keys} chosen={chosen} slot={slot} />
        <div class="placement">
          <ShardTable layout={layout} chosen={chosen} found={owner} onChoose={choose} />
          <Machines layout={layout} chosen={chosen} />
        </div>
      </div>
    </Section>
  );
}

async function fetchTypeText(key: string): Promise<string> {
  const failure = 'The type could not be looked up.';
  try {
    const response = await fetch(ownUrl('type'), { headers: { [KEY_HEADER]: encodeURIComponent(key) } });
    return response.ok ? await response.text() : failure;
  } catch {
    return failure;
  }
}

function placeText(slot: number, shard: number | undefined, { isStandalone, nodes }: Layout): string {
  const primary = nodes.find((node) => node.shard === shard && node.part === 'primary');
  if (isStandalone) return `Like every key, it lives on ${primary?.address}.`;
  const place = primary ? `on ${primary.address}` : 'which has no primary';
  return `Slot ${numberText(slot)} belongs to shard ${shard}, ${place}.`;
}

/** Where is my data? The ring, the shards and the machines, and a field that finds the place of a key. */
import type { JSX } from 'preact';
import { textSlot } from '../base/index.js';
import type { LiveState } from './live-state.js';
import { Machines } from './machines.js';
import type { Layout } from './page-state.js';
import { Empty, Icon, numberText, Section } from './parts.js';
import { Ring } from './ring.js';
import { ShardTable } from './shard-table.js';

/** What the user is looking for: a key or a shard. */
export interface Pointer {
  /** The content of the search field. The slot is computed here, so the key is never sent anywhere. */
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
  const finder = (
    <div class="finder">
      <output for="key">{slot !== undefined && placeText(slot, owner, layout)}</output>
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

function placeText(slot: number, shard: number | undefined, { isStandalone, nodes }: Layout): string {
  const primary = nodes.find((node) => node.shard === shard && node.part === 'primary');
  if (isStandalone) return `Like every key, it lives on ${primary?.address}.`;
  const place = primary ? `on ${primary.address}` : 'which has no primary';
  return `Slot ${numberText(slot)} belongs to shard ${shard}, ${place}.`;
}

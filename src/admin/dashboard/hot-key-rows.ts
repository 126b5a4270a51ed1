/** Lists the busiest keys of all nodes, and says how the traffic of each hot key is being relieved. */
import { Block, keySlot, readableShare } from '../../base/index.js';
import type { HotKeyView, Tone } from '../../dashboard/index.js';
import { type HotKeyRates, type HotKeysView, hotKeyRemedies, viewOf } from '../hot-keys/read-hot-keys.js';
import { keyText, shortened } from '../text/bytes-text.js';
import { HOT_KEY_COUNT, type NodeProbe } from './node-probe.js';

const MAX_NAME_LENGTH = 120;

export function hotKeyRows(nodes: readonly Pick<NodeProbe, 'address' | 'reading'>[]): HotKeyView[] {
  const answers = nodes.flatMap(({ address, reading }) =>
    reading === undefined ? [] : [{ node: address, keys: reading.hotKeys, info: reading.info }],
  );
  const view = viewOf(answers, [], { by: 'operations', count: HOT_KEY_COUNT });
  return view.keys
    .filter(({ reads, writes, nearHits }) => reads + writes + nearHits > 0)
    .map((rates) => {
      const { key, db, reads, writes, nearHits } = rates;
      // A client reports near hits only for the keys that are hot in its own process.
      const isHot = rates.isHot || nearHits > 0;
      const [tone, relief] = reliefOf(rates, view);
      const slot = keySlot(new Block(key), 0, key.length);
      return { name: nameOf(key), db, slot, reads: reads + nearHits, writes, isHot, tone, relief };
    });
}

/** Explains an empty list while keys are hot. A node lists only the keys that the dashboard's user may see. */
export function hiddenKeysGap(nodes: readonly Pick<NodeProbe, 'reading'>[]): string {
  const hasHotKey = nodes.some(({ reading }) => Number(reading?.info.get('hotkeys_hot')) > 0);
  const listsNone = nodes.every(
    ({ reading }) => !Array.isArray(reading?.hotKeys) || reading.hotKeys.length === 0,
  );
  return hasHotKey && listsNone
    ? "Some keys are hot, but the dashboard's user may not see them. Add %R~* to its rules."
    : '';
}

/** The quotes stay only where the name would be unclear without them. */
function nameOf(key: Uint8Array): string {
  const text = keyText(key);
  const isPlain = /^"[^\\\s]+"$/.test(text);
  return shortened(isPlain ? text.slice(1, -1) : text, MAX_NAME_LENGTH).toWellFormed();
}

function reliefOf(rates: HotKeyRates, view: HotKeysView): readonly [Tone, string] {
  const { reads, writes, nearHits, nodes, isHot } = rates;
  const busy = view.busy.find(({ node, by }) => busiestKey(view, node, by) === rates);
  if (busy !== undefined)
    return ['bad', `Its ${busy.by} keep ${busy.node} busy. ${hotKeyRemedies[busy.by]}.`];
  if (isHot && writes > reads + nearHits)
    return ['warning', `It is mostly written, which only its primary can do. ${hotKeyRemedies['writes']}.`];
  const ways = [
    ...(nearHits > 0 ? [`Near caches serve ${readableShare(nearHits, reads + nearHits)} of its reads.`] : []),
    ...(isHot && nodes.length > 1 ? [`${nodes.length} nodes share its traffic.`] : []),
  ];
  if (ways.length > 0) return ['good', ways.join(' ')];
  if (!isHot) return ['neutral', ''];
  return ['warning', `${nodes[0]} serves all of its reads. Turn on the near cache in your clients.`];
}

/** INFO abbreviates the name of a busy key, so the key is found by its traffic. */
function busiestKey({ keys }: HotKeysView, node: string, by: string): HotKeyRates | undefined {
  const rateOf = (key: HotKeyRates): number => (by === 'writes' ? key.writes : key.reads);
  return keys.filter(({ nodes }) => nodes.includes(node)).sort((a, b) => rateOf(b) - rateOf(a))[0];
}

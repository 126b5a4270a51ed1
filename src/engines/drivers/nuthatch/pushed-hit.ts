import type { Reply } from '../../../resp/index.js';
import type { HitConfirmer } from '../../changes/hit-confirmer.js';
import type { Serializer } from '../../values/serializer.js';
import { type HitAnswer, hitAnswer } from '../answer.js';

/** Reads a `value` push. It returns undefined for a value that cannot be decoded, which an ordinary read then reports. */
export function pushedHit(
  [, , data, ms, loadMs, tags]: readonly Reply<string>[],
  serializer: Serializer,
  {
    stamp,
    node,
    confirmer,
  }: { readonly stamp: number; readonly node: number; readonly confirmer: HitConfirmer },
): HitAnswer | undefined {
  if (typeof ms !== 'number' || typeof loadMs !== 'number' || !Array.isArray(tags)) return undefined;
  const text = typeof data === 'string' ? data : undefined;
  const freshMs = ms < 0 ? Number.POSITIVE_INFINITY : ms;
  try {
    const value = text === undefined ? undefined : serializer.decode(text);
    return hitAnswer(
      value,
      text?.length ?? 0,
      freshMs,
      loadMs,
      stamp,
      node,
      undefined,
      tags.map(String),
      confirmer,
    );
  } catch {
    return undefined;
  }
}

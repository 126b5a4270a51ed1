/**
 * Decides what a statement may change, which tells a caching pool what to do after it. Each effect includes the earlier ones:
 *
 *   none      nothing
 *   session   ask the connection for its role and settings again, before its next cached query
 *   rows      also wait, at the commit, until the cache reflects the changed rows
 *   schema    also wait until the reader has checked the tables, views and functions
 */
import type { ReadAnalysis } from '../analysis/analysis.pure.js';
import { CLOCK } from '../analysis/clock.pure.js';
import { describeText, NESTED_WRITE } from '../analysis/query-text.pure.js';

export type Effect = 'none' | 'session' | 'rows' | 'schema';
export type Write = Extract<Effect, 'rows' | 'schema'>;

/** The previous holder of a lock may have committed just before releasing it, so the next one waits as if it had written itself. */
const TAKES_LOCK = /^pg_(try_)?advisory_lock/;
const CALL = /("|(?<![\w$.\x80-\uffff])[\w$.\x80-\uffff]+)\s*\(/g;
/** These are the keywords and the built-in functions after which ORMs commonly write a parenthesis. */
const HARMLESS_CALLS = new Set(
  `all and any array as between by case cast distinct else except exists filter from group having ilike in intersect join lateral like
  limit materialized not offset on or over row select some then union using values when where
  abs array_agg avg char coalesce concat count date_trunc decimal extract greatest json_agg json_build_array json_build_object jsonb_agg
  jsonb_build_array jsonb_build_object least length lower max min now nullif numeric round row_number row_to_json substring sum
  timestamp to_char to_json to_jsonb trim unnest upper varchar`.split(/\s+/),
);

/** Judges a statement by its text alone. A read could still write through a view or a policy, which only an analysis shows. */
export function effectOfText(text: string): Effect {
  const { kind, mayChangeSession } = describeText(text);
  if (kind === 'control') return mayChangeSession || /\bset\b/i.test(text) ? 'session' : 'none';
  if (mayChangeSession) return 'schema';
  if (kind === 'other') return 'rows';
  for (const [, name] of text.matchAll(CALL)) if (!HARMLESS_CALLS.has(name.toLowerCase())) return 'schema';
  return NESTED_WRITE.test(text) ? 'rows' : 'session';
}

/** Any function that is not trusted could change the role, so that does not depend on how its source code is read. */
export function effectOfRead({ mayWrite, changesSettings, functions }: ReadAnalysis): Effect {
  if (mayWrite) return 'schema';
  if (functions.some((name) => TAKES_LOCK.test(name))) return 'rows';
  return changesSettings || functions.some((name) => name !== CLOCK) ? 'session' : 'none';
}

export function isWrite(effect: Effect): effect is Write {
  return effect === 'rows' || effect === 'schema';
}

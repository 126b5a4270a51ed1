/** Rewrites Commander's error messages, which would otherwise print an unknown flag together with its value. */

import { shownValue } from '../../admin/text/safe-text.js';
import { flagName } from '../settings/flag-name.js';
import { redisCliFlagAdvice, redisServerFlagAdvice } from '../settings/redis-options.js';

/**
 * Returns the message to print in place of Commander's `text`.
 *
 * @param adviceFor Returns an extra line of advice about an unknown flag. It is not called for flags of Redis.
 */
export function usageError(text: string, adviceFor?: (flag: string) => string): string {
  const [, kind, word, suggestion] = /^error: unknown (option|command) '(.*)'(\n.*)$/s.exec(text) ?? [];
  if (word === undefined) return text;
  if (kind === 'command') return `error: unknown command '${shownValue(word)}'${suggestion}`;
  const flag = flagName(word);
  const ofRedis = redisCliFlagAdvice(flag) ?? redisServerFlagAdvice(flag);
  const advice = ofRedis === undefined ? `${suggestion}${adviceFor?.(flag) ?? ''}` : `\n${ofRedis}\n`;
  return `error: unknown option '${flag}'${advice}`;
}

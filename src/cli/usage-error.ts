/** Rewrites the errors of Commander, which quote an unknown flag together with its value. */
import { redisCliFlagAdvice, redisServerFlagAdvice } from './settings/redis-options.js';
import { shownValue } from './terminal/safe-text.js';

/** Returns the flag without its value, which may be a password: `--pasword=secret` or `-asecret`. */
export function flagName(word: string): string {
  const name = word.replace(/[=\s].*$/s, '');
  return shownValue(/^-a./.test(name) ? '-a' : name);
}

/** `adviceFor` returns a further line about an unknown flag that does not come from Redis. */
export function usageError(text: string, adviceFor?: (flag: string) => string): string {
  const [, kind, word, suggestion] = /^error: unknown (option|command) '(.*)'(\n.*)$/s.exec(text) ?? [];
  if (word === undefined) return text;
  if (kind === 'command') return `error: unknown command '${shownValue(word)}'${suggestion}`;
  const flag = flagName(word);
  const ofRedis = redisCliFlagAdvice(flag) ?? redisServerFlagAdvice(flag);
  const advice = ofRedis === undefined ? `${suggestion}${adviceFor?.(flag) ?? ''}` : `\n${ofRedis}.\n`;
  return `error: unknown option '${flag}'${advice}`;
}

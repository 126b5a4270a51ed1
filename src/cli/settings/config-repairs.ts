/**
 * Repairs lines of a configuration file that are not valid TOML, but whose meaning is clear:
 *
 *   max-memory = 512mb       no quotes
 *   max-memory = “512mb”     typographic quotes
 *   max-memory: 512mb        YAML
 *   max-memory 512mb         redis.conf
 *   data = "C:\cache"        backslashes in double quotes
 *
 * Each of these mistakes is still reported as a problem, together with the corrected line. Non-breaking spaces and
 * Markdown code fences are accepted silently.
 */
import { parse } from 'smol-toml';
import { shownValue } from '../../admin/text/safe-text.js';
import { type OptionName, optionNames, optionSpec } from './options-table.js';
import { redisOptionAdvice } from './redis-options.js';

const OPENING = '“”„‟«‘’‚‛‹`´';
const CLOSING = '“”»‘’›`´';

/** Returns the lines with these mistakes corrected, and adds a message to `problems` for each corrected line. */
export function repaired(path: string, lines: readonly string[], problems: string[]): string[] {
  return lines.map((line, i) => {
    if (/^\s*(```|~~~)/.test(line)) return '';
    const empty = /^\s*([\w-]+)\s*=\s*(#.*)?$/.exec(line)?.[1];
    if (empty !== undefined) {
      problems.push(`${path}:${i + 1}: ${empty} has no value. Add a value, or remove the line.`);
      return '';
    }
    const [, key, sign, value] =
      /^[\s\u200b]*([\w-]+|"[^"]*"|'[^']*')(\s*[=:]\s*|\s+(?![=:]))(\S.*)$/.exec(line) ?? [];
    if (key === undefined || value === undefined) return line;
    const advice = redisOptionAdvice(key);
    if (advice !== undefined) {
      problems.push(`${path}:${i + 1}: ${key} ${advice}`);
      return '';
    }
    const hasEquals = sign.includes('=');
    if (!hasEquals && !optionNames.some((name) => name === key)) return line;
    const [text, problem] = repairedValue(value);
    const what = hasEquals ? problem : 'has no = before its value';
    if (what === undefined) return `${key} = ${value}`;
    const shown = isShown(key) && shownValue(text) === text ? text : '"..."';
    // The corrected line has no full stop after it, so that it can be copied.
    problems.push(`${path}:${i + 1}: ${key} ${what}. Write it as: ${key} = ${shown}`);
    return `${key} = ${text}`;
  });
}

/** Returns the unquoted value of a line exactly as it is written, without any comment after it. */
export function bareValue(line: string): string {
  return /=\s*([^#]*)/.exec(line)?.[1].trim() ?? '';
}

function repairedValue(value: string): [text: string, problem: string | undefined] {
  const path = /^"([^"']*\\[^"']*)"/.exec(value)?.[1];
  if (path !== undefined && !isToml(`"${path}"`)) return [`'${path}'`, 'has backslashes in double quotes'];
  if (/^["'[{]/.test(value)) return [value, undefined];
  const quoted = new RegExp(`^[${OPENING}]([^${CLOSING}]*)[${CLOSING}"']`).exec(value)?.[1];
  if (quoted !== undefined) return [JSON.stringify(quoted), 'has typographic quotes around its value'];
  const bare = value.replace(/\s*(#.*)?$/, '');
  if (bare === '' || isToml(bare)) return [value, undefined];
  return [JSON.stringify(bare), 'needs quotes around its value'];
}

function isToml(value: string): boolean {
  try {
    parse(`value = ${value}`);
    return true;
  } catch {
    return false;
  }
}

/** Returns true if the value of `key` may be printed. Unknown keys are hidden, as they may be misspelled secrets. */
function isShown(key: string): boolean {
  const name = key.replace(/^["']|["']$/g, '');
  return optionNames.some((one) => one === name) && !optionSpec(name as OptionName).kind.secret;
}

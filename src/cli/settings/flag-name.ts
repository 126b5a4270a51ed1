import { shownValue } from '../../admin/text/safe-text.js';

/** Returns the flag without its value, because the value may be a password, as in `--pasword=secret` or `-asecret`. */
export function flagName(word: string): string {
  const name = word.replace(/[=\s].*$/s, '');
  return shownValue(/^-a./.test(name) ? '-a' : name);
}

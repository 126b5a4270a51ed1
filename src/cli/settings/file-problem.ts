import { shownMessage } from '../terminal/safe-text.js';

/** Explains why a file cannot be read. */
export function reasonOf(error: unknown): string {
  const { code = '', path, message = String(error) } = error as Partial<NodeJS.ErrnoException>;
  const reasons: Readonly<Record<string, string>> = {
    ENOENT: 'there is no such file',
    EACCES: 'permission denied',
    EISDIR: 'it is a folder',
  };
  // The caller shows the path itself, without any password in it.
  return reasons[code] ?? shownMessage(message.replace(` '${path}'`, ''));
}

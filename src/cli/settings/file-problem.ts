import { shownMessage } from '../../admin/text/safe-text.js';

/** Explains why a file cannot be read. */
export function reasonOf(error: unknown): string {
  const { code = '', path, message = String(error) } = error as Partial<NodeJS.ErrnoException>;
  const reasons: Readonly<Record<string, string>> = {
    ENOENT: 'no such file or directory',
    EACCES: 'permission denied',
    EISDIR: 'it is a directory',
  };
  // The path is removed because it may contain a password. The caller prints it with the password hidden.
  return reasons[code] ?? shownMessage(message.replace(` '${path}'`, ''));
}

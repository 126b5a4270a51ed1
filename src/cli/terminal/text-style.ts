import { escaped } from '../../admin/text/safe-text.js';

export interface Paint {
  bold(text: string): string;
  dim(text: string): string;
  good(text: string): string;
  warn(text: string): string;
  bad(text: string): string;
}

/** Returns functions that style a string. If `hasColor` is false, they return the string unchanged. */
export function painter(hasColor: boolean): Paint {
  const style = (on: number, off: number) => (text: string) =>
    hasColor && text !== '' ? `\u001b[${on}m${text}\u001b[${off}m` : text;
  return {
    bold: style(1, 22),
    dim: style(2, 22),
    good: style(32, 39),
    warn: style(33, 39),
    bad: style(31, 39),
  };
}

/**
 * Wraps text at `columns`. The first line begins with `first`, and the others begin with `indent`. Control characters
 * are escaped, because the text often quotes a node. Colors must therefore be added after wrapping.
 */
export function wrapped(text: string, columns: number, indent: string, first = ''): string {
  const [begin, ...words] = escaped(text).split(' ');
  const lines: string[] = [];
  let line = first + begin;
  for (const word of words) {
    if (line.length + 1 + word.length <= columns) line += ` ${word}`;
    else {
      lines.push(line);
      line = indent + word;
    }
  }
  return [...lines, line].join('\n');
}

/** Shortens `text` to `width` characters, the last of which is an ellipsis. */
export function cut(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, Math.max(0, width - 1))}…`;
}

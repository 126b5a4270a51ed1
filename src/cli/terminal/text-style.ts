import { styleText } from 'node:util';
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
  // Node.js has `styleText` from version 20.12. Before that, the output has no colors.
  const isStyled = hasColor && styleText !== undefined;
  const style = (format: Parameters<typeof styleText>[0]) => (text: string) =>
    isStyled && text !== '' ? styleText(format, text, { validateStream: false }) : text;
  return {
    bold: style('bold'),
    dim: style('dim'),
    good: style('green'),
    warn: style('yellow'),
    bad: style('red'),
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

/** Returns one line for each row, with the cells padded to columns. The columns from `firstRightAligned` on are aligned to the right. */
export function tableLines(
  rows: readonly (readonly string[])[],
  firstRightAligned = Number.POSITIVE_INFINITY,
): string[] {
  const widths = rows[0].map((_, at) => Math.max(...rows.map((row) => row[at].length)));
  const padded = (cell: string, at: number): string =>
    at < firstRightAligned ? cell.padEnd(widths[at]) : cell.padStart(widths[at]);
  return rows.map((row) => row.map(padded).join('  ').trimEnd());
}

/** Shortens `text` to `width` characters, the last of which is an ellipsis. */
export function cut(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, Math.max(0, width - 1))}…`;
}

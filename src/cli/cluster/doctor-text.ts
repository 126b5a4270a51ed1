/** Formats the output of `nuthatch cluster doctor`. */
import type { Finding } from '../../admin/index.js';
import { counted } from '../../admin/text/wording.js';
import type { MissForecast } from '../../dashboard/index.js';
import { type Paint, wrapped } from '../terminal/text-style.js';

const INDENT = ' '.repeat(7);

export function doctorText(
  findings: readonly Finding[],
  nodeCount: number,
  columns: number,
  paint: Paint,
): string {
  if (findings.length === 0)
    return `${paint.good('ok')}  No problems or risks were found on ${counted(nodeCount, 'node')}.\n`;
  const parts = findings.map(({ level, what, remedy }) => {
    const text = wrapped(`${what}.`, columns, INDENT, `${level}  `);
    const color = level === 'wrong' ? paint.bad : paint.warn;
    return `${color(level)}${text.slice(level.length)}\n${paint.dim(wrapped(`${remedy}.`, columns, INDENT, INDENT))}\n`;
  });
  return parts.join('\n');
}

/** Returns the paragraph that follows the findings. */
export function forecastText(forecast: MissForecast | undefined, columns: number): string {
  return forecast === undefined ? '' : `\n${wrapped(forecast.sentences.join(' '), columns, '')}\n`;
}

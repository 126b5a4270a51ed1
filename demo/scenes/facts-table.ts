/** The result of a scene as a Markdown table: a row for each fact, a column for each product. */
import { type Facts, seconds } from './scene.js';

/** The names of facts are also the keys of the JSON output. The table spells out those that are hard to read. */
const labels: Readonly<Record<string, string>> = {
  'keys that were cold': 'uncached keys',
  'queries at once, at most': 'most concurrent queries',
  'waiting at the end': 'callers still waiting at the end',
  'of these the old value': 'stale reads among them',
  'old value served for, ms': 'stale value served for',
  'no writes for, ms': 'writes unavailable for',
  'no reads for, ms': 'reads unavailable for',
  'cut-off side took writes for, ms': 'cut-off side accepted writes for',
  'both sides took writes for, ms': 'both sides accepted writes for',
  'cut-off side had no reads for, ms': 'cut-off side could not read for',
  'not sent, since 64 were waiting': 'requests skipped (64 already in flight)',
  'slowest change of a price, ms': 'slowest price change',
  'old prices seen': 'stale prices seen',
  'deletes without acknowledgement': 'unacknowledged deletes',
  'old reads': 'stale reads',
  'of these known to the client': 'stale reads that the client knew of',
  'old for at most, ms': 'longest time a value was stale',
};

export function factsTable(ways: readonly string[], facts: readonly Facts[]): string {
  // A fact may not apply to every product, so the product with the most facts determines the rows.
  const [names = []] = facts.map((one) => Object.keys(one)).sort((a, b) => b.length - a.length);
  const rows = names.map((name) => [
    labels[name] ?? name.replace(/, ms$/, ''),
    ...facts.map((one) => (name in one ? shown(name, one[name]) : '-')),
  ]);
  const all = [['', ...ways], ...rows];
  const widths =
    all[0]?.map((_, column) => Math.max(...all.map((row) => (row[column] as string).length))) ?? [];
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => (column === 0 ? cell.padEnd(widths[0] as number) : cell.padStart(widths[column] as number))).join(' | ')} |`;
  const rule = `|${widths.map((width, column) => (column === 0 ? '-'.repeat(width + 2) : `${'-'.repeat(width + 1)}:`)).join('|')}|`;
  return [line(all[0] as string[]), rule, ...rows.map(line)].join('\n');
}

function shown(name: string, value: number): string {
  return name.endsWith(', ms') ? seconds(value) : Math.round(value).toLocaleString('en');
}

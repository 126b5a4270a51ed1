/** Runs `nuthatch prefixes`, and formats its table. */
import { PREFIX_COUNT, readPrefixes } from '../../admin/index.js';
import { readableBytes, readableCount, readableShare } from '../../base/index.js';
import type { ExitCode } from '../exit-codes.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { integer } from '../settings/option-kinds.js';
import { columns, paint, printResult } from '../terminal/print-result.js';
import { wrapped } from '../terminal/text-style.js';

const MAX_PREFIXES = 100;
const HEADINGS = ['   memory', ' share', '  added/s', ' hits/s', 'misses/s', 'evicted/s', 'prefix'];

export function runPrefixes(flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const count = reader.read(integer({ min: 1, max: MAX_PREFIXES }), 'count', PREFIX_COUNT);
  return printResult(flags, reader.problems, async () => {
    const table = await readPrefixes(asked, count);
    const rows = table.rows.map((row) => {
      const { name, depth, isFlooding, holdsQueries, bytes, addedBytes, hits, misses, evictions } = row;
      const numbers = [
        readableBytes(bytes),
        readableShare(bytes, table.totalBytes),
        readableBytes(addedBytes),
        ...[hits, misses, evictions].map(readableCount),
      ].map((text, i) => text.padStart(HEADINGS[i].length));
      const content = holdsQueries ? paint().dim('  (cached queries)') : '';
      const note = isFlooding ? paint().warn('  flooding') : '';
      return `${numbers.join('  ')}  ${'  '.repeat(depth)}${name}${content}${note}`;
    });
    const lines = [
      rows.length === 0 ? 'No keys were found.' : paint().dim(HEADINGS.join('  ')),
      ...rows,
      ...table.gaps.map((gap) => paint().warn(wrapped(gap, columns(), '  '))),
    ];
    return { text: `${lines.join('\n')}\n`, data: { ...table } };
  });
}

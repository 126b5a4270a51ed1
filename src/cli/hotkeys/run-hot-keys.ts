/** Runs `nuthatch hotkeys`: once, or every second on a terminal. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type HotKeysQuery, readHotKeys } from '../../admin/index.js';
import { unicode } from '../../admin/text/bytes-text.js';
import { ExitCode } from '../exit-codes.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { integer } from '../settings/option-kinds.js';
import { columns, paint, printResult } from '../terminal/print-result.js';
import { Screen } from '../terminal/screen.js';
import { hotKeysText, silentNodes } from './hot-keys-text.js';

const RENEW_MS = 1000;
const MAX_KEYS = 1000;

export async function runHotKeys(flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const count = reader.read(integer({ min: 1, max: MAX_KEYS }), 'count', 20);
  const query: HotKeysQuery = { by: flags['bytes'] === true ? 'bytes' : 'operations', count };
  const screen = new Screen(process.stdout);
  const isLive = screen.isTerminal && flags['once'] !== true && flags['json'] !== true;
  if (isLive) {
    process.once('SIGINT', () => {
      process.stdout.write('\n');
      process.exit(ExitCode.OK);
    });
  }
  return printResult(flags, reader.problems, async () => {
    try {
      for (;;) {
        const view = await readHotKeys(asked, query);
        const layout = isLive ? { columns: screen.columns, shortensKeys: true } : { columns: columns() };
        const text = hotKeysText(view, layout, paint());
        const keys = view.keys.map((rates) => ({ ...rates, key: unicode(rates.key) }));
        if (!isLive) return { text, data: { ...view, keys, silent: silentNodes(view) } };
        const lines = text.trimEnd().split('\n');
        screen.live(lines.slice(0, screen.rows - 1).join('\n'));
        await sleep(RENEW_MS);
      }
    } finally {
      screen.live('');
    }
  });
}

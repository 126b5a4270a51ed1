/**
 * Runs `add-shard`, `remove-shard` and `forget`. They print their plan and their progress while they work. With
 * `--json`, that text goes to standard error, so that standard output has only the result.
 */
import { constants } from 'node:os';
import type { AskedNode } from '../../admin/connection/node-client.js';
import {
  type AdminRefusal,
  carryOut,
  forget,
  prepareForget,
  prepareResize,
  type ResizeRequest,
  summarize,
} from '../../admin/index.js';
import { shownValue } from '../../admin/text/safe-text.js';
import { counted, listed } from '../../admin/text/wording.js';
import { isRefusal, MAX_SHARD_ID, MAX_SHARDS } from '../../topology/index.js';
import type { ExitCode } from '../exit-codes.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { integer, integerOrAll } from '../settings/option-kinds.js';
import { columns, type Output, printResult } from '../terminal/print-result.js';
import { Screen, wantsColor } from '../terminal/screen.js';
import { painter, wrapped } from '../terminal/text-style.js';
import { doneText, forgetText, ProgressDisplay, planText } from './resize-text.js';

const DRY_RUN = 'Nothing was changed, because of --dry-run.\n';
const INTERRUPTED =
  'Interrupted. Once a move has begun, it continues without this command. `nuthatch cluster status` shows it. While it is in progress, you can run this command again to follow it.';

export function runAddShard(flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const count = reader.read(integerOrAll({ min: 1, max: MAX_SHARDS }), 'count', 1);
  return printResult(flags, reader.problems, () =>
    resize(asked, { action: 'add', count, ...modeOf(flags) }, flags),
  );
}

export function runRemoveShard(names: readonly string[], flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const shards = splitAtCommas(names).flatMap((name) => {
    const id = integer({ min: 1, max: MAX_SHARD_ID }).parse(name);
    if ('value' in id) return [id.value];
    reader.problems.push(`The shard number ${shownValue(name)} ${id.problem}`);
    return [];
  });
  return printResult(flags, reader.problems, () =>
    resize(asked, { action: 'remove', shards, ...modeOf(flags) }, flags),
  );
}

export function runForget(names: readonly string[], flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const say = (text: string) => streamOf(flags).write(`${wrapped(text, columns(), '')}\n`);
  return printResult(flags, reader.problems, async () => {
    const prepared = await prepareForget(asked, splitAtCommas(names), (addresses) =>
      say(`Waiting until the cluster has noticed that it has lost ${listed(addresses)}.`),
    );
    if (isRefusal(prepared)) return prepared;
    const { watch, nodes } = prepared;
    const isDryRun = flags['dryRun'] === true;
    for (const node of nodes) {
      say(forgetText(node));
      if (!isDryRun) await forget(watch, node.node);
    }
    const done = `The cluster has forgotten ${counted(nodes.length, 'node')}.\n`;
    return { text: isDryRun ? DRY_RUN : done, data: { nodes, isDryRun } };
  });
}

async function resize(
  asked: AskedNode,
  request: ResizeRequest,
  flags: TextFlags,
): Promise<Output | AdminRefusal> {
  const prepared = await prepareResize(asked, request);
  if (isRefusal(prepared)) return prepared;
  const { watch, plan } = prepared;
  const stream = streamOf(flags);
  const paint = painter(wantsColor(stream, process.env));
  const screen = new Screen(stream);
  screen.print(planText(plan, columns(), paint));
  if (flags['dryRun'] === true) return { text: DRY_RUN, data: { ...plan, isDryRun: true } };

  const display = new ProgressDisplay(screen, paint, plan.slots);
  const interrupt = (signal: 'SIGINT' | 'SIGTERM') => {
    display.end();
    process.stderr.write(`${wrapped(INTERRUPTED, columns(), '')}\n`, () =>
      process.exit(128 + constants.signals[signal]),
    );
  };
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  const startMs = performance.now();
  try {
    const failure = await carryOut(prepared, (progress) => display.show(progress, performance.now()));
    if (failure !== undefined) return failure;
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
    display.end();
  }
  const tookMs = Math.round(performance.now() - startMs);
  const { shards, nodes } = summarize(watch.view);
  const spares = nodes.filter(({ part, isHere }) => part === 'spare' && isHere).map(({ address }) => address);
  return {
    text: `${wrapped(doneText(plan, tookMs, shards.length, spares), columns(), '')}\n`,
    data: { ...plan, isDryRun: false, tookMs, spares },
  };
}

function modeOf(flags: TextFlags): Pick<ResizeRequest, 'copiesKeys' | 'allowsEviction'> {
  return { copiesKeys: flags['copy'] !== false, allowsEviction: flags['allowEviction'] === true };
}

function streamOf(flags: TextFlags): NodeJS.WriteStream {
  return flags['json'] === true ? process.stderr : process.stdout;
}

/** Accepts "4,5" and "4, 5" as well as "4 5". */
function splitAtCommas(names: readonly string[]): string[] {
  return names.flatMap((name) => name.replace(/(.),$/, '$1').split(','));
}

/**
 * Scene `grow`: a cluster of three machines gets a fourth shard and gives it back, while an application uses it.
 *
 *   start the machines -> store the keys -> add-shard under traffic -> audit -> remove-shard under traffic -> audit
 *
 * The traffic stops during an audit, because reading every key would distort its latencies.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLOT_COUNT } from '#layers/base';
import { numberOf } from '../../test/harness/command-line.js';
import { Application } from './grow-application.js';
import { Machines } from './grow-machines.js';
import { type Panel, svgPlot } from './grow-plot.js';
import { type Step, StepWatch } from './grow-steps.js';
import { type Facts, seconds } from './scene.js';
import type { Show, ShowOptions } from './show.js';

const SHARDS = 3;
const NEW_SHARD = SHARDS + 1;
/** The new shard has to get this many slots for all shards to have equal shares, and later has to give them back. */
const FEWEST_SLOTS = SLOT_COUNT / NEW_SHARD;
/** The application needs this many keys for each of its tags to have a value. */
const MIN_KEYS = 10_000;

const options = {
  keys: { default: '1000000', help: 'The number of keys' },
  rate: { default: '2000', help: 'Operations per second' },
  calm: { default: '5', help: 'Seconds of traffic before and after each command' },
  'warm-up': { default: '20', help: 'Seconds of traffic before anything is measured' },
  plot: { default: '', help: 'The SVG file to write, instead of a temporary file' },
};

export const grow: Show = {
  title: 'Growing and shrinking',
  story: `Three machines run one command each, and form a cluster of three shards with one replica each.
An application reads and changes its keys through the client library. A fourth machine joins and
gets a shard, which is then removed again. The scene checks every read while the slots move, and
every key afterwards.`,
  reality:
    'The nodes, the commands and the library are real. The database is an array that answers immediately.',
  ways: ['nuthatch'],
  columns: ['add-shard', 'remove-shard'],
  options,
  problem: () => undefined,
  here: () => ({ ways: ['nuthatch'], missing: [] }),
  summaryOf: () => 'two nodes on each machine, and three instances of the library with near caches',
  play: (_ways, _screen, values) => play(values),
};

async function play(values: ShowOptions): Promise<Facts[]> {
  const keys = Math.floor(numberOf('keys', values['keys'], MIN_KEYS));
  const rate = numberOf('rate', values['rate'], 1);
  const calmMs = 1000 * numberOf('calm', values['calm'], 1);
  const warmUpMs = 1000 * numberOf('warm-up', values['warm-up'], 0);
  const plotFile = resolve(values['plot'] || join(mkdtempSync(join(tmpdir(), 'nuthatch-')), 'grow.svg'));

  const machines = await Machines.create(NEW_SHARD);
  let application: Application | undefined;
  let watch: StepWatch | undefined;
  try {
    await machines.start(0, SHARDS);
    await machines.cluster('init', ...machines.addresses.slice(0, SHARDS));
    application = new Application(machines.url, keys);
    console.log(`Storing ${keys.toLocaleString('en')} keys, of which every tenth has a tag.\n`);
    await application.fill();
    await machines.start(SHARDS, NEW_SHARD);
    // Until Node.js has compiled their code, the application and the nodes need much more CPU time.
    application.start(rate);
    await sleep(warmUpMs);
    await application.stop();
    watch = new StepWatch(machines);

    const parts = { machines, application, watch, rate, calmMs };
    const results = [await resize(parts, 'add-shard'), await resize(parts, 'remove-shard', `${NEW_SHARD}`)];
    writeFileSync(plotFile, svgPlot(results.map(({ panel }) => panel)));
    console.log(`The plot of the hit ratio and the latency is in ${plotFile}`);
    return results.map(({ facts }) => facts);
  } finally {
    watch?.close();
    await application?.close();
    machines.destroy();
  }
}

interface Parts {
  readonly machines: Machines;
  readonly application: Application;
  readonly watch: StepWatch;
  readonly rate: number;
  readonly calmMs: number;
}

/** Runs a command of `nuthatch cluster` under traffic, and checks all keys afterwards. */
async function resize(parts: Parts, ...words: string[]): Promise<{ facts: Facts; panel: Panel }> {
  const { machines, application, watch, rate, calmMs } = parts;
  console.log(`The application runs ${rate.toLocaleString('en')} operations per second.\n`);
  await watch.start();
  application.start(rate);
  await sleep(calmMs);
  const fromMs = performance.now();
  await machines.cluster(...words, ...machines.firstNodeFlags);
  const toMs = performance.now();
  await sleep(calmMs);
  const traffic = await application.stop();
  const steps = await watch.stop();
  for (const { source, target, slots, pauseMs } of steps)
    console.log(
      `Shard ${source} gave ${slots.length.toLocaleString('en')} slots to shard ${target}. The slowest plain SET took ${seconds(pauseMs)}.`,
    );
  for (const [error, count] of traffic.errors) console.log(`${count} calls failed: ${error}`);
  console.log('');
  await machines.cluster('status', ...machines.firstNodeFlags);
  console.log('Reading all keys.\n');
  const audit = await application.audit();

  const { counts, calls } = traffic;
  const isBetweenOld = ({ source, target }: Step) => source !== NEW_SHARD && target !== NEW_SHARD;
  const facts = {
    'duration of the command, ms': toMs - fromMs,
    calls: calls.length,
    'failed calls': counts.failed,
    'increments that missed their deadline': counts.lateIncrements,
    'deadline misses': counts.deadlineMisses,
    'reads that bypassed the cache': counts.around,
    'near cache hits': counts.nearHits,
    'stale reads': counts.stale,
    'keys lost': audit.lostKeys,
    'sets that deleted their key instead': counts.unstoredSets,
    'wrong counters': audit.wrongCounters,
    'keys that moved': application.keysIn(steps.flatMap(({ slots }) => slots)),
    'keys that moved between old shards': application.keysIn(
      steps.filter(isBetweenOld).flatMap(({ slots }) => slots),
    ),
    'slots that moved': steps.reduce((sum, { slots }) => sum + slots.length, 0),
    'slots in an equal share': FEWEST_SLOTS,
    'slowest plain SET, ms': Math.max(...steps.map(({ pauseMs }) => pauseMs)),
    'slowest delete or set of the library, ms': calls.reduce(
      (most, { kind, ms }) => (kind === 'change' ? Math.max(most, ms) : most),
      0,
    ),
    'extra loader calls': counts.extraLoads,
  };
  return { facts, panel: { title: `nuthatch cluster ${words.join(' ')}`, fromMs, toMs, calls, steps } };
}

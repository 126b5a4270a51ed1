/**
 * `nuthatch up`: starts a cluster on this machine, shows its state, and stops it.
 *
 * It checks the ports, starts one process per node, and waits until all nodes answer. Unless they already form a
 * cluster, it then sends CLUSTER INIT. Once all slots are served, it shows the banner and the live status.
 *
 * SIGINT, SIGTERM and SIGHUP (sent when the terminal is closed) stop the nodes. A second signal kills them.
 */
import { X509Certificate } from 'node:crypto';
import diagnostics from 'node:diagnostics_channel';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { BUS_PORT_OFFSET, Random, readableBytes } from '../../base/index.js';
import { makeFolder, optionRanges } from '../../server/index.js';
import { isRefusal } from '../../topology/index.js';
import { counted } from '../cluster/cluster-summary.js';
import { isExpected, statusOf } from '../cluster/cluster-view.js';
import { init, waitUntilServed } from '../cluster/init.js';
import type { Access } from '../connection/flag-reader.js';
import type { NodeAddress } from '../connection/node-address.js';
import { ConnectionError } from '../connection/node-connection.js';
import { ExitCode } from '../exit-codes.js';
import { reasonOf } from '../settings/file-problem.js';
import { commandName } from '../start/banner.js';
import { memoryBudget } from '../start/memory-budget.js';
import { StartError } from '../start/start-error.js';
import { freeRow, takenPort } from '../supervisor/ports.js';
import { FailedStart } from '../supervisor/supervisor.js';
import { shownValue } from '../terminal/safe-text.js';
import { Screen, wantsColor } from '../terminal/screen.js';
import { painter } from '../terminal/text-style.js';
import { listenToKeys } from './keys.js';
import { Kills } from './kills.js';
import { UpDisplay } from './up-display.js';
import { UpNodes } from './up-nodes.js';
import {
  holdingCount,
  nodeCount,
  nodePlans,
  shapeOf,
  sizeText,
  UP_HOST,
  type UpOptions,
} from './up-options.js';
import { forgetShape, readShape, type UpShape, writeShape } from './up-shape.js';
import { type UpTls, upBanner } from './up-text.js';

/** A node normally starts in a second or two, but many nodes on few cores take much longer. */
const START_TIMEOUT_MS = 60_000;
const POLL_MS = 100;
const SHARE_PERCENT = 50;

const KILL_KEY = 'k';
/** This signal has the same effect as KILL_KEY, and works without a terminal. It does not exist on Windows. */
const KILL_SIGNAL = 'SIGUSR2';

const END_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Tells `npm start` how to connect. */
const listening = diagnostics.channel('nuthatch:listening');

export async function up(options: UpOptions, version: string): Promise<ExitCode> {
  let temporary: string | undefined;
  let supervisor: UpNodes | undefined;
  let isEnding = false;
  let end: (code: ExitCode) => void = () => {};
  let lastSignal: (typeof END_SIGNALS)[number] | undefined;
  const ended = new Promise<ExitCode>((resolve) => {
    end = resolve;
  });
  const screen = new Screen(process.stdout);
  const onSignal = (signal: (typeof END_SIGNALS)[number]) => {
    if (isEnding) {
      supervisor?.kill();
      if (temporary !== undefined) rmSync(temporary, { recursive: true, force: true });
      endAs(signal, 128 + constants.signals[signal]);
    }
    isEnding = true;
    lastSignal = signal;
    end(ExitCode.OK);
  };
  for (const signal of END_SIGNALS) process.on(signal, onSignal);
  // If this process crashes, the nodes would eventually stop by themselves. Killing them here is faster.
  process.on('exit', () => supervisor?.kill());
  let endDisplay: () => void = () => {};
  try {
    const shape = await plannedShape(options);
    const folder = options.data ?? (temporary = makeTemporaryFolder());
    const memory = memoryOf(options, holdingCount(shape));
    const folderOf = (number: number) => join(folder, `node${number}`);
    const args = [...options.tlsArgs, ...options.rest];
    const plans = nodePlans(shape, args, memory.text, folderOf, options.data !== undefined);
    for (let i = 1; i <= plans.length; i++) makeNodeFolder(folderOf(i), folder);
    const nodes = new UpNodes(options.password, (line) => screen.print(`${line}\n`));
    supervisor = nodes;
    screen.print(`Starting ${counted(plans.length, 'node')}. This takes a few seconds.\n`);
    const ports = plans.map(({ port }) => port);
    const code = await Promise.race([nodes.start(plans).then(() => create(shape, options, ports)), ended]);
    if (code === undefined) {
      endDisplay = display(shape, options, { version, memory: memory.words, ports, nodes, screen });
    }
    return await ended;
  } catch (error) {
    if (!(error instanceof StartError || error instanceof FailedStart)) throw error;
    const cause = error instanceof FailedStart ? 'The cluster could not start, because ' : '';
    process.stderr.write(`${cause}${error.message}\n`);
    return error.code;
  } finally {
    isEnding = true;
    endDisplay();
    if (supervisor !== undefined) screen.print('Now stopping the nodes. Press Ctrl-C again to kill them.\n');
    await supervisor?.close();
    if (temporary !== undefined) rmSync(temporary, { recursive: true, force: true });
    for (const signal of END_SIGNALS) process.off(signal, onSignal);
    if (lastSignal === 'SIGHUP') endAs(lastSignal, ExitCode.OK);
  }
}

/** Exits the process. After SIGHUP it re-sends the signal, because `process.exit` aborts if the terminal is closed. */
function endAs(signal: (typeof END_SIGNALS)[number], code: number): never {
  process.removeAllListeners(signal);
  if (signal === 'SIGHUP') process.kill(process.pid, signal);
  process.exit(code);
}

interface Running {
  readonly version: string;
  readonly memory: string;
  readonly ports: readonly number[];
  readonly nodes: UpNodes;
  readonly screen: Screen;
}

/** Prints how to connect, and shows the state until the returned function is called. */
function display(shape: UpShape, options: UpOptions, running: Running): () => void {
  const { password, tls, data } = options;
  const { version, memory, ports, nodes, screen } = running;
  const paint = painter(wantsColor(process.stdout, process.env));
  const pids = () => nodes.pids;
  const kills = new Kills({
    random: new Random(Math.floor(Math.random() * 2 ** 32)),
    pids: () => nodes.pids.values(),
    kill: (pid) => process.kill(pid, 'SIGKILL'),
    print: (line) => screen.print(`${line}\n`),
    nowMs: () => Date.now(),
  });
  const killPrimary = () => kills.killPrimary();
  const endKeys = screen.isTerminal
    ? listenToKeys(process.stdin, (key) => key === KILL_KEY && killPrimary())
    : undefined;
  const ways = endKeys === undefined ? [] : [`press ${KILL_KEY}`];
  if (process.platform !== 'win32') {
    process.on(KILL_SIGNAL, killPrimary);
    ways.push(`run \`kill -USR2 ${process.pid}\``);
  }
  const facts = {
    version,
    size: sizeText(shape),
    ports,
    hasPassword: password !== '',
    tls: tls && clientTls(options.tlsArgs),
    memory,
    data,
    command: commandName(process.argv[1] ?? '', process.cwd()),
    killing: `${ways.join(' or ')} to kill a primary and see a failover`,
  };
  screen.print(upBanner(facts, paint));
  listening.publish({ host: UP_HOST, port: shape.port, ports, password });
  const live = new UpDisplay({
    ports,
    access: options,
    screen,
    paint,
    pids,
    hint: endKeys === undefined ? '' : `Press ${KILL_KEY} to kill a primary, or Ctrl-C to stop.`,
    onUpdate: (facts) => kills.update(facts),
  });
  live.start();
  return () => {
    live.end();
    endKeys?.();
    process.off(KILL_SIGNAL, killPrimary);
  };
}

function clientTls(args: readonly string[]): UpTls {
  const valueAfter = (flag: string) => (args.includes(flag) ? args[args.indexOf(flag) + 1] : undefined);
  const [cert = '', key = ''] = [valueAfter('--tls-cert'), valueAfter('--tls-key')];
  const { issuer, subject } = new X509Certificate(readFileSync(cert));
  return {
    ca: valueAfter('--tls-ca') ?? (issuer === subject ? cert : undefined),
    own: valueAfter('--tls-clients') === 'required' ? { cert, key } : undefined,
  };
}

async function plannedShape(options: UpOptions): Promise<UpShape> {
  const { data, takesFreePorts } = options;
  const shape = shapeOf(options, data === undefined ? undefined : shapeIn(data));
  if (isRefusal(shape)) throw new StartError(shape.refused, ExitCode.USAGE);
  const count = nodeCount(shape);
  if (takesFreePorts) {
    const port = await freeRow(UP_HOST, shape.port, count);
    if (port !== undefined) return { ...shape, port };
    const message = `Could not find ${count} consecutive free ports at or above ${shape.port}. Use a lower --port.`;
    throw new StartError(message, ExitCode.UNAVAILABLE);
  }
  const found = await takenPort(UP_HOST, shape.port, count);
  if (found === undefined) return shape;
  const bus = found.taken === found.port ? '' : `, the bus port of the node on ${found.port},`;
  throw new StartError(
    `Port ${found.taken}${bus} is already in use. Run \`ss -tanp 'sport = :${found.taken}'\` to see which program uses it.\n` +
      `The cluster needs the ports ${shape.port} to ${shape.port + count - 1}, and the bus ports that are 10000 higher. Choose another range with --port, or add --free-ports to find a free one.`,
    ExitCode.UNAVAILABLE,
  );
}

function makeTemporaryFolder(): string {
  try {
    return mkdtempSync(join(tmpdir(), 'nuthatch-up-'));
  } catch (error) {
    throw new StartError(
      `Could not create a temporary directory (${reasonOf(error)}). Pass a directory with --data, or set TMPDIR to a writable directory.`,
      ExitCode.UNAVAILABLE,
    );
  }
}

function makeNodeFolder(path: string, data: string): void {
  try {
    makeFolder(path);
  } catch (error) {
    const remedy = 'Choose a directory that this user can write to and that has free space';
    throw new StartError(
      `--data ${shownValue(data)} cannot be used: ${reasonOf(error)}. ${remedy}.`,
      ExitCode.UNAVAILABLE,
    );
  }
}

function shapeIn(folder: string): UpShape | undefined {
  try {
    return readShape(folder);
  } catch (error) {
    throw new StartError(`--data ${shownValue(folder)} cannot be used: ${reasonOf(error)}.`, ExitCode.USAGE);
  }
}

/** Returns the memory limit of each node, both as a value for `--max-memory` and as a description for the banner. */
function memoryOf(
  { maxMemory }: UpOptions,
  count: number,
): { readonly text: string; readonly words: string } {
  const range = optionRanges.maxMemoryBytes;
  const all = memoryBudget(maxMemory ?? { percent: SHARE_PERCENT }, range);
  if (maxMemory !== undefined)
    return {
      text: String(all.bytes),
      words: `up to ${readableBytes(all.bytes)} per node, as configured (--max-memory)`,
    };
  const bytes = Math.min(range.max, Math.max(range.min, Math.floor(all.bytes / count)));
  const words = `up to ${readableBytes(bytes)} per node: ${all.reason}, shared by ${counted(count, 'node')} (change it with --max-memory)`;
  return { text: String(bytes), words };
}

/** Waits for the nodes to start, and creates the cluster unless they already belong to one. */
async function create(
  shape: UpShape,
  { data, password, tls }: UpOptions,
  ports: readonly number[],
): Promise<undefined> {
  const { shards, replicas } = shape;
  const access = { password, tls };
  const nodes: NodeAddress[] = ports.map((port) => ({
    host: UP_HOST,
    port,
    busPort: port + BUS_PORT_OFFSET,
  }));
  const haveCluster = await Promise.all(ports.map((port) => hasCluster(port, access)));
  // The shape is saved first, because from here on the nodes may save a cluster in this directory.
  if (data !== undefined) writeShape(data, shape);
  if (haveCluster.includes(true)) {
    const missing = await waitUntilServed(nodes, access);
    if (missing === undefined) return undefined;
    throw new StartError(`The cluster does not serve all slots: ${missing}.`, ExitCode.ERROR_REPLY);
  }
  try {
    const done = await init({ nodes, shards, replicas, access });
    if (!isRefusal(done)) return undefined;
    if ('isCreated' in done) throw new StartError(done.refused, ExitCode.ERROR_REPLY);
    if (data !== undefined) forgetShape(data);
    throw new StartError(`The cluster could not be created. ${done.refused}`, ExitCode.ERROR_REPLY);
  } catch (error) {
    throw isExpected(error) ? new StartError((error as Error).message, ExitCode.ERROR_REPLY) : error;
  }
}

/** Waits until the node answers, and returns true if it already belongs to a cluster. */
async function hasCluster(port: number, access: Access): Promise<boolean> {
  const endMs = performance.now() + START_TIMEOUT_MS;
  for (;;) {
    try {
      return (await statusOf({ host: UP_HOST, port, ...access })).clusterId !== undefined;
    } catch (error) {
      if (!isExpected(error)) throw error;
      // Only connection errors are retried. If the node rejects the command, waiting would not help.
      if (performance.now() > endMs || !(error instanceof ConnectionError))
        throw new StartError((error as Error).message, ExitCode.UNAVAILABLE);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }
}

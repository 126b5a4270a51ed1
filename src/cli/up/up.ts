/**
 * `nuthatch up`: starts a cluster on this machine, shows its state, and stops it.
 *
 * It checks the ports, starts one process per node, and waits until all nodes answer. Unless they already form a
 * cluster, it then sends CLUSTER INIT. Once all slots are served, it starts the dashboard, and shows the banner
 * and the live status.
 *
 * SIGINT, SIGTERM and the closing of the terminal stop the nodes, and a second signal kills them. SIGHUP makes them
 * reload their settings.
 */
import { X509Certificate } from 'node:crypto';
import diagnostics from 'node:diagnostics_channel';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeAddress } from '../../admin/connection/node-address.js';
import type { Access } from '../../admin/connection/node-client.js';
import { ConnectionError, isExpected } from '../../admin/connection/node-errors.js';
import { type ClusterView, init, statusOf, summarize, waitUntilServed } from '../../admin/index.js';
import { shownValue } from '../../admin/text/safe-text.js';
import { counted } from '../../admin/text/wording.js';
import { BUS_PORT_OFFSET, Random, readableBytes } from '../../base/index.js';
import { availableCores, memoryLimit, optionRanges, runtimeProblems } from '../../server/index.js';
import { isRefusal } from '../../topology/index.js';
import { ExitCode } from '../exit-codes.js';
import { reasonOf } from '../settings/file-problem.js';
import { commandName } from '../start/banner.js';
import { memoryBudget } from '../start/memory-budget.js';
import { HangUps, onStopSignals } from '../start/signals.js';
import { StartError } from '../start/start-error.js';
import { freeRow, takenPort } from '../supervisor/ports.js';
import { FailedStart } from '../supervisor/supervisor.js';
import { exitAfterOutput, standardOutput } from '../terminal/output.js';
import { Screen, wantsColor } from '../terminal/screen.js';
import { painter } from '../terminal/text-style.js';
import { errorMessage } from '../text/error-text.js';
import { missingText, refusalText } from '../text/refusal-text.js';
import { listenToKeys } from './keys.js';
import { Kills } from './kills.js';
import { UpCluster } from './up-cluster.js';
import { startOwnDashboard } from './up-dashboard.js';
import { UpDisplay } from './up-display.js';
import { UpNodes } from './up-nodes.js';
import {
  holdingCount,
  MAX_NODES_PER_CORE,
  portCount,
  shapeOf,
  sizeText,
  UP_HOST,
  type UpOptions,
} from './up-options.js';
import { UpResizer } from './up-resizer.js';
import { forgetShape, readShape, type UpShape, writeShape } from './up-shape.js';
import { type Outcome, type UpTls, upBanner } from './up-text.js';

/** A node normally starts in a second or two, but many nodes on few cores take much longer. */
const START_TIMEOUT_MS = 60_000;
const POLL_MS = 100;
const SHARE_PERCENT = 50;
const STOPPED = 'Nuthatch has stopped.\n';

const KILL_KEY = 'k';
const ADD_KEY = 'a';
const REMOVE_KEY = 'r';
const HINT = `Press ${KILL_KEY} to kill a primary, ${ADD_KEY} to add a shard, ${REMOVE_KEY} to remove one, Ctrl-C to stop.`;
/** This signal has the same effect as KILL_KEY, and works without a terminal. It does not exist on Windows. */
const KILL_SIGNAL = 'SIGUSR2';

/** Tells `npm start` how to connect, and passes it the dashboard. */
const listening = diagnostics.channel('nuthatch:listening');
/** Tells `npm start` when a failover begins and ends, so that the shop can measure it. */
const failovers = diagnostics.channel('nuthatch:failover');

export async function up(options: UpOptions, version: string): Promise<ExitCode> {
  let temporary: string | undefined;
  let supervisor: UpNodes | undefined;
  let end: (code: ExitCode) => void = () => {};
  const ended = new Promise<ExitCode>((resolve) => {
    end = resolve;
  });
  const screen = new Screen(standardOutput());
  const stop = (): void => end(ExitCode.OK);
  onStopSignals(stop, (code) => {
    supervisor?.kill();
    removeTemporary(temporary);
    screen.print(STOPPED);
    void exitAfterOutput(code);
  });
  const hangUps = new HangUps();
  hangUps.onClosed = stop;
  hangUps.onReload(() => {
    supervisor?.reload();
    if (supervisor !== undefined) screen.print('Received SIGHUP, so the nodes reload their settings.\n');
  });
  // Reading from a terminal that has been closed fails, and so does restoring its mode.
  if (screen.isTerminal) process.stdin.on('error', () => {});
  // If this process crashes, the nodes would eventually stop by themselves. Killing them here is faster.
  process.on('exit', () => supervisor?.kill());
  let endDisplay: () => void = () => {};
  try {
    const shape = await plannedShape(options);
    const folder = options.data ?? (temporary = makeTemporaryFolder());
    const memory = memoryOf(options, holdingCount(shape));
    const print = (line: string): void => screen.print(`${line}\n`);
    const { maxNodes, text: maxMemory } = memory;
    const nodes = new UpNodes(shape, { ...options, folder, maxMemory, maxNodes, screen });
    supervisor = nodes;
    const cluster = new UpCluster(() => nodes.ports, options);
    const started = async (): Promise<ClusterView | undefined> => {
      await nodes.start();
      await create(shape, options, nodes.ports);
      return cluster.view();
    };
    print(`Starting ${counted(nodes.ports.length, 'node')}. This takes a few seconds.`);
    const view = await Promise.race([started(), ended]);
    if (typeof view !== 'number') {
      const shards = view?.topology?.shards.length ?? shape.shards;
      endDisplay = await display({ ...shape, shards }, options, {
        version,
        memory: memory.words,
        cluster,
        nodes,
        screen,
      });
    }
    return await ended;
  } catch (error) {
    if (!(error instanceof StartError || error instanceof FailedStart)) throw error;
    const cause = error instanceof FailedStart ? 'The cluster could not start, because ' : '';
    process.stderr.write(`${cause}${error.message}\n`);
    return error.code;
  } finally {
    endDisplay();
    if (supervisor !== undefined) screen.print('Now stopping the nodes. Press Ctrl-C again to kill them.\n');
    await supervisor?.close();
    removeTemporary(temporary);
    if (supervisor !== undefined) screen.print(STOPPED);
  }
}

function removeTemporary(folder: string | undefined): void {
  if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
}

interface Running {
  readonly version: string;
  readonly memory: string;
  readonly cluster: UpCluster;
  readonly nodes: UpNodes;
  readonly screen: Screen;
}

/** Prints how to connect, and shows the state in the terminal and the dashboard until the returned function is called. */
async function display(shape: UpShape, options: UpOptions, running: Running): Promise<() => void> {
  const { username, password, tls, data, dashboardPort } = options;
  const { version, memory, cluster, nodes, screen } = running;
  const { ports } = nodes;
  const print = (line: string): void => screen.print(`${line}\n`);
  const paint = painter(wantsColor(process.stdout, process.env));
  const pids = () => nodes.pids;
  const kills = new Kills({
    random: new Random(Math.floor(Math.random() * 2 ** 32)),
    pids: () => nodes.pids.values(),
    kill: (pid) => process.kill(pid, 'SIGKILL'),
    print,
    announce: (event) => failovers.publish(event),
    nowMs: () => Date.now(),
  });
  const resizer = new UpResizer({
    replicas: shape.replicas,
    firstPort: shape.port,
    nodes,
    summary: () => cluster.view().then((view) => view && summarize(view)),
    ask: (words) => cluster.change(words),
    print,
    sleep,
    nowMs: () => performance.now(),
  });
  const killPrimary = () => kills.killPrimary();
  const addresses = () => nodes.ports.map((port) => ({ host: UP_HOST, port }));
  const page =
    dashboardPort === undefined
      ? undefined
      : await startOwnDashboard({
          nodes: addresses(),
          supervised: addresses,
          access: { username, password, tls },
          port: dashboardPort,
          actions: { killPrimary: button(killPrimary), addShard: button(() => resizer.addShard()) },
        });
  const dashboard = page?.dashboard;
  const pressed = (key: string): void => {
    if (key === KILL_KEY) killPrimary();
    else if (key === ADD_KEY) void resizer.addShard();
    else if (key === REMOVE_KEY) void resizer.removeShard();
  };
  const endKeys = screen.isTerminal ? listenToKeys(process.stdin, pressed) : undefined;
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
    resizing:
      endKeys && `press ${ADD_KEY} to add a shard, or ${REMOVE_KEY} to remove one, and see the slots move`,
  };
  if (page !== undefined) print(`\n${paint.bold(page.text)}`);
  screen.print(upBanner(facts, paint));
  listening.publish({ host: UP_HOST, port: shape.port, ports, password, dashboard });
  const live = new UpDisplay({
    cluster,
    screen,
    paint,
    pids,
    hint: endKeys === undefined ? '' : HINT,
    dashboardUrl: dashboard?.url,
    onUpdate: (facts) => kills.update(facts),
  });
  live.start();
  return () => {
    live.end();
    endKeys?.();
    process.off(KILL_SIGNAL, killPrimary);
    void dashboard?.close();
  };
}

/** Turns the function of a key into an action of the dashboard. */
function button(press: () => Outcome | Promise<Outcome>): () => Promise<string> {
  return async () => {
    const { isDone, text } = await press();
    if (!isDone) throw new Error(text);
    return text;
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
  const [problem] = runtimeProblems();
  if (problem !== undefined) throw new StartError(problem, ExitCode.USAGE);
  const { data, takesFreePorts } = options;
  const shape = shapeOf(options, data === undefined ? undefined : shapeIn(data));
  if (isRefusal(shape)) throw new StartError(shape.refused, ExitCode.USAGE);
  const count = portCount(shape);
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

function shapeIn(folder: string): UpShape | undefined {
  try {
    return readShape(folder);
  } catch (error) {
    throw new StartError(`--data ${shownValue(folder)} cannot be used: ${reasonOf(error)}.`, ExitCode.USAGE);
  }
}

interface NodeMemory {
  /** The memory limit of each node, as a value for `--max-memory`. */
  readonly text: string;
  /** The description for the banner. */
  readonly words: string;
  /** The number of nodes to which the cluster may grow. */
  readonly maxNodes: number;
}

function memoryOf({ maxMemory }: UpOptions, count: number): NodeMemory {
  const range = optionRanges.maxMemoryBytes;
  const all = memoryBudget(maxMemory ?? { percent: SHARE_PERCENT }, range);
  const share = Math.min(range.max, Math.max(range.min, Math.floor(all.bytes / count)));
  const bytes = maxMemory === undefined ? share : all.bytes;
  const why =
    maxMemory === undefined
      ? `: ${all.reason}, shared by ${counted(count, 'node')} (change it with --max-memory)`
      : ', as configured (--max-memory)';
  return {
    text: String(bytes),
    words: `up to ${readableBytes(bytes)} per node${why}`,
    maxNodes: Math.min(availableCores() * MAX_NODES_PER_CORE, Math.floor(memoryLimit().bytes / bytes)),
  };
}

/** Creates the cluster, unless the nodes already belong to one, and waits until it serves all slots. */
async function create(
  shape: UpShape,
  { data, username, password, tls }: UpOptions,
  ports: readonly number[],
): Promise<void> {
  const { shards, replicas } = shape;
  const access = { username, password, tls };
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
    if (missing === undefined) return;
    throw new StartError(
      `The cluster does not serve all slots: ${missingText(missing)}.`,
      ExitCode.ERROR_REPLY,
    );
  }
  try {
    const done = await init({ nodes, shards, replicas, access });
    if (!isRefusal(done)) return;
    if (done.refused === 'not-ready') throw new StartError(refusalText(done), ExitCode.ERROR_REPLY);
    if (data !== undefined) forgetShape(data);
    throw new StartError(`The cluster could not be created. ${refusalText(done)}`, ExitCode.ERROR_REPLY);
  } catch (error) {
    throw isExpected(error) ? new StartError(errorMessage(error), ExitCode.ERROR_REPLY) : error;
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
        throw new StartError(errorMessage(error), ExitCode.UNAVAILABLE);
      await sleep(POLL_MS);
    }
  }
}

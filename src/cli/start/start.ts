/**
 * `nuthatch start`: loads the settings, starts a node, and shows how to connect. See shutdown.ts for how the node
 * stops, and run-machine.ts for what the command does with `--processes`.
 */

import diagnostics from 'node:diagnostics_channel';
import { addressText } from '../../base/index.js';
import {
  JoinError,
  type NodeOptions,
  OptionsError,
  optionRanges,
  type RunningNode,
  startNode,
  type TlsOptions,
} from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import { flagOf, type Settings } from '../options-table.js';
import { clusterOptions, hasProcesses, isOfCluster } from '../settings/cluster-settings.js';
import {
  assignedSettings,
  type Flags,
  type LoadedSettings,
  loadSettings,
  SettingsError,
} from '../settings/settings.js';
import { readTlsFiles } from '../settings/tls-files.js';
import { SUPERVISED_FLAG } from '../supervisor/messages.js';
import { SupervisorLink } from '../supervisor/supervisor-link.js';
import { shownMessage } from '../terminal/safe-text.js';
import { banner, commandName } from './banner.js';
import { listenProblem } from './listen-problem.js';
import { logOptions, NodeLog } from './log.js';
import { type MemoryBudget, memoryBudget } from './memory-budget.js';
import { withFormerDirectory } from './node-directories.js';
import { warnIfAlone } from './other-machines.js';
import { withOwnAddress } from './own-address.js';
import { stopOnSignals, stopTimeout } from './shutdown.js';
import { StartError } from './start-error.js';
import { showTraffic } from './traffic.js';

/** Tells `npm start`, which runs this command in its own process, how to connect. */
const listening = diagnostics.channel('nuthatch:listening');

export interface StartArguments {
  readonly flags: Flags;
  /** The command-line arguments that Commander did not recognize. */
  readonly others: readonly string[];
  readonly isSupervised: boolean;
}

export async function start({ flags, others, isSupervised }: StartArguments, version: string): Promise<void> {
  try {
    const supervisor = isSupervised ? new SupervisorLink() : undefined;
    if ((await supervisor?.open()) === false)
      throw new StartError(
        `${SUPERVISED_FLAG} is for internal use only. Did you mean --processes?`,
        ExitCode.USAGE,
      );
    const loaded =
      supervisor?.assignment === undefined
        ? await loadSettings(flags, process.env, others)
        : assignedSettings(supervisor.assignment.settings);
    const completed = { ...loaded, settings: await withOwnAddress(loaded.settings) };
    if (hasProcesses(loaded.settings)) {
      const { runMachine } = await import('./run-machine.js');
      await runMachine(completed, version);
    } else await runNode(completed, version, supervisor);
  } catch (error) {
    const code = exitCodeFor(error);
    if (code === undefined) throw error;
    process.stderr.write(`${(error as Error).message.split('\n').map(shownMessage).join('\n')}\n`);
    process.exitCode = code;
  }
}

async function runNode(
  loaded: LoadedSettings,
  version: string,
  supervisor: SupervisorLink | undefined,
): Promise<void> {
  const { tls } = loaded;
  const assignment = supervisor?.assignment;
  // A supervisor has already chosen the directories of its nodes.
  const { settings, warnings } = supervisor === undefined ? withFormerDirectory(loaded) : loaded;
  const budget = memoryBudget(settings['max-memory'], optionRanges.maxMemoryBytes);
  const output = logOptions(settings);
  const { screen, color, format } = output;
  const log = new NodeLog(output);
  const stopMs = stopTimeout(settings['stop-timeout'], settings['drain-timeout'], process.env);
  const ending = stopOnSignals(log, stopMs, supervisor);
  const node = await listen(
    {
      ...nodeOptions(settings, tls, budget, log, ending.stop),
      cluster: clusterOptions(settings, assignment?.ports),
    },
    settings['free-port'],
  );
  ending.started(node);
  if (tls !== undefined) process.on('SIGHUP', () => renewTls(node, settings, log));
  supervisor?.ready(node);
  if (node.cluster !== undefined && assignment !== undefined) warnIfAlone(node.cluster, assignment, log);

  const { host, port } = node;
  const takenPort = settings.port !== 0 && port !== settings.port ? settings.port : undefined;
  if (format === 'human') {
    const facts = {
      version,
      host,
      port,
      takenPort,
      hasPassword: settings.password !== '',
      budget,
      pid: process.pid,
      command: commandName(process.argv[1], process.cwd()),
      isOfCluster: isOfCluster(settings),
      speaksTls: tls !== undefined,
    };
    screen.print(banner(facts, color));
  } else {
    log.info(`ready on ${addressText(host, port)}`, {
      version,
      host,
      port,
      ...(takenPort === undefined ? {} : { takenPort }),
      maxMemoryBytes: budget.bytes,
      maxMemoryReason: budget.reason,
    });
  }
  for (const warning of [...warnings, ...(budget.warning === undefined ? [] : [budget.warning])])
    log.warn(warning);
  listening.publish({ host, port, password: settings.password });
  if (settings.status) ending.atEnd(showTraffic(node, screen, log, color));
  await log.open();
}

/** Reloads the TLS files. If the new files are invalid, the node keeps its current certificate. */
function renewTls(node: RunningNode, settings: Settings, log: NodeLog): void {
  const { tls, problems } = readTlsFiles(settings, (name) => `${flagOf(name)} ${settings[name]}`);
  if (tls === undefined) {
    log.error(`The certificate was not reloaded, so the node keeps using the old one. ${problems.join(' ')}`);
    return;
  }
  node.renewTls(tls);
  log.info('The certificate was reloaded. New connections will use it.');
}

type ListenOptions = NodeOptions & { readonly host: string; readonly port: number };

/** With `--free-port`, the node tries this many ports above the configured one before it lets the system choose. */
const NEIGHBOR_PORTS = 9;

async function listen(options: ListenOptions, mayMove: boolean): Promise<RunningNode> {
  const first = options.port;
  for (let port = first; ; port = port < first + NEIGHBOR_PORTS && port < 65_535 ? port + 1 : 0) {
    try {
      return await startNode({ ...options, port });
    } catch (error) {
      const taken = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
      if (taken && mayMove && port !== 0) continue;
      const problem = listenProblem(error, options.host, port, options.cluster !== undefined);
      throw problem === undefined ? error : new StartError(problem, ExitCode.UNAVAILABLE);
    }
  }
}

function nodeOptions(
  settings: Settings,
  tls: TlsOptions | undefined,
  budget: MemoryBudget,
  log: NodeLog,
  onShutdown: () => void,
) {
  return {
    host: settings.host,
    port: settings.port,
    backlog: settings.backlog,
    maxMemoryBytes: budget.bytes,
    password: settings.password,
    maxClients: settings['max-clients'],
    idleTimeoutMs: settings['idle-timeout'],
    tcpKeepAliveMs: settings['tcp-keepalive'],
    authTimeoutMs: settings['auth-timeout'],
    maxBulkBytes: settings['max-value'],
    maxQueryBytes: settings['max-query-buffer'],
    outputPauseBytes: settings['output-pause'],
    outputLimits: {
      normal: settings['output-limit-normal'],
      replica: settings['output-limit-replica'],
      pubsub: settings['output-limit-pubsub'],
    },
    maxClientsBytes: settings['max-clients-memory'],
    trackingTableBytes: settings['tracking-table-max-bytes'],
    slowlogThresholdUs: settings['slowlog-threshold'],
    slowlogMaxEntries: settings['slowlog-max-entries'],
    latencyThresholdMs: settings['latency-threshold'],
    publicSocketsOnly: settings['public-sockets-only'],
    ackWrites: settings['ack-writes'],
    maxStaleMs: settings['max-stale'],
    drainTimeoutMs: settings['drain-timeout'],
    tls,
    log,
    onShutdown,
  } satisfies Required<Omit<NodeOptions, 'clock' | 'cluster'>>;
}

/** Returns the exit code for an expected error, or undefined if the error is a bug. */
function exitCodeFor(error: unknown): ExitCode | undefined {
  if (error instanceof SettingsError || error instanceof OptionsError) return ExitCode.USAGE;
  if (error instanceof StartError) return error.code;
  return error instanceof JoinError ? ExitCode.UNAVAILABLE : undefined;
}

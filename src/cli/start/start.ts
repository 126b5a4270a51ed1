/**
 * `nuthatch start`: loads the settings, starts a node, and shows how to connect. See shutdown.ts for how the node
 * stops, reload.ts for what SIGHUP does, and run-machine.ts for what the command does with `--processes`.
 */

import diagnostics from 'node:diagnostics_channel';
import { shownMessage } from '../../admin/text/safe-text.js';
import { addressText } from '../../base/index.js';
import {
  JoinError,
  type NodeOptions,
  OptionsError,
  optionRanges,
  type RunningNode,
  setHostReport,
  startNode,
} from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import { clusterOptions, hasProcesses, isOfCluster } from '../settings/cluster-settings.js';
import {
  assignedSettings,
  type Flags,
  type LoadedSettings,
  loadSettings,
  SettingsError,
} from '../settings/settings.js';
import { SUPERVISED_FLAG } from '../supervisor/messages.js';
import { warnIfAlone } from '../supervisor/other-machines.js';
import { SupervisorLink } from '../supervisor/supervisor-link.js';
import { painter } from '../terminal/text-style.js';
import { banner, commandName } from './banner.js';
import { httpListenProblem, listenProblem } from './listen-problem.js';
import { logOptions, NodeLog } from './log.js';
import { memoryBudget } from './memory-budget.js';
import { withFormerDirectory } from './node-directories.js';
import { nodeOptions } from './node-options.js';
import { withOwnAddress } from './own-address.js';
import { Reloader, type SettingsSource } from './reload.js';
import { stopOnSignals, stopTimeout } from './shutdown.js';
import { HangUps } from './signals.js';
import { StartError } from './start-error.js';
import { showTraffic } from './traffic.js';

/**
 * Tells `npm start`, which runs this command in its own process, how to connect. It can add strings to `prefaces`, which
 * are printed before the banner.
 */
const listening = diagnostics.channel('nuthatch:listening');

export interface StartArguments {
  readonly flags: Flags;
  /** The command-line arguments that Commander did not recognize. */
  readonly others: readonly string[];
  readonly isSupervised: boolean;
  readonly isCheck: boolean;
}

export async function start(
  { flags, others, isSupervised, isCheck }: StartArguments,
  version: string,
): Promise<void> {
  // A SIGHUP that arrives after the settings have been read is kept until the node is ready.
  const hangUps = new HangUps();
  try {
    const supervisor = isSupervised ? new SupervisorLink(() => hangUps.requestReload()) : undefined;
    if ((await supervisor?.open()) === false)
      throw new StartError(
        `${SUPERVISED_FLAG} is for internal use only. Did you mean --processes?`,
        ExitCode.USAGE,
      );
    const assigned = supervisor?.assignment?.settings;
    const read = (): Promise<LoadedSettings> => loadSettings(flags, process.env, others);
    const loaded = assigned === undefined ? await read() : assignedSettings(assigned);
    if (isCheck) {
      const { check } = await import('./check.js');
      process.stdout.write(await check(loaded));
      return;
    }
    if (loaded.tls !== undefined) hangUps.ignoreTerminal();
    const source = { loaded, read: assigned === undefined ? read : undefined, hangUps };
    const completed = { ...loaded, settings: await withOwnAddress(loaded.settings) };
    if (hasProcesses(loaded.settings)) {
      const { runMachine } = await import('./run-machine.js');
      await runMachine(completed, source, version);
    } else await runNode(completed, source, version, supervisor);
  } catch (error) {
    const code = exitCodeFor(error);
    if (code === undefined) throw error;
    process.stderr.write(`${(error as Error).message.split('\n').map(shownMessage).join('\n')}\n`);
    process.exitCode = code;
  }
}

async function runNode(
  loaded: LoadedSettings,
  source: SettingsSource,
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
      ...nodeOptions(settings, tls, budget.bytes),
      log,
      onShutdown: ending.stop,
      ...(supervisor && { clock: supervisor.clock }),
      cluster: clusterOptions(settings, assignment?.ports),
    },
    settings['free-port'],
  );
  ending.started(node);
  const reloader = new Reloader(source.loaded, log, (update) => node.updateSecurity(update));
  setHostReport(node, () => ({
    droppedLogLines: log.droppedLines + (supervisor?.report?.droppedLogLines ?? 0),
    lastLogDropMs: Math.max(log.lastDropMs, supervisor?.report?.lastLogDropMs ?? 0),
    isReloadRefused: reloader.isRefused || supervisor?.report?.isReloadRefused === true,
    restarts: supervisor?.report?.restarts ?? 0,
  }));
  source.hangUps.onReload(() => void reloader.reload(source.read));
  supervisor?.ready(node, (sent) => void reloader.reload(() => assignedSettings(sent)));
  if (node.cluster !== undefined && assignment !== undefined) warnIfAlone(node.cluster, assignment, log);

  const { host, port, httpPort } = node;
  const takenPort = settings.port !== 0 && port !== settings.port ? settings.port : undefined;
  const prefaces: Promise<string>[] = [];
  listening.publish({ host, port, password: settings.password, tls, prefaces });
  for (const text of await Promise.all(prefaces)) {
    if (format === 'human') screen.print(`\n${painter(color).bold(text)}\n`);
    else log.info(text);
  }
  if (format === 'human') {
    const facts = {
      version,
      host,
      port,
      httpPort,
      takenPort,
      hasPassword: settings.password !== '',
      hasUsers: settings['acl-file'] !== '',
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
      ...(httpPort === undefined ? {} : { httpPort }),
      ...(takenPort === undefined ? {} : { takenPort }),
      maxMemoryBytes: budget.bytes,
      maxMemoryReason: budget.reason,
    });
  }
  for (const warning of [...warnings, ...(budget.warning === undefined ? [] : [budget.warning])])
    log.warn(warning);
  if (settings.status) ending.atEnd(showTraffic(node, screen, log, color));
  await log.open();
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
      const httpProblem = httpListenProblem(error, options.host);
      if (httpProblem !== undefined) throw new StartError(httpProblem, ExitCode.UNAVAILABLE);
      const taken = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
      if (taken && mayMove && port !== 0) continue;
      const problem = listenProblem(
        error,
        { host: options.host, port },
        { allowsFreePort: options.cluster === undefined },
      );
      throw problem === undefined ? error : new StartError(problem, ExitCode.UNAVAILABLE);
    }
  }
}

/** Returns the exit code for an expected error, or undefined if the error is a bug. */
function exitCodeFor(error: unknown): ExitCode | undefined {
  if (error instanceof SettingsError || error instanceof OptionsError) return ExitCode.USAGE;
  if (error instanceof StartError) return error.code;
  return error instanceof JoinError ? ExitCode.UNAVAILABLE : undefined;
}

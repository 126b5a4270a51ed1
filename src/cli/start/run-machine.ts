/**
 * `nuthatch start --processes`: runs the cluster nodes of one machine as child processes, and merges their logs.
 *
 * The settings are read at startup and on SIGHUP, so a node that is restarted gets the same ones as the others even if a
 * file has changed since then. Only the certificates and the ACL file are read by each node when it starts, so that it
 * never returns with an expired certificate, or with a password that ACL LOAD has revoked.
 *
 * SIGTERM and SIGINT stop the nodes gracefully, and a second signal kills them.
 */
import { counted } from '../../admin/text/wording.js';
import { availableCores, memoryLimit } from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import { reasonOf } from '../settings/file-problem.js';
import type { Settings } from '../settings/options-table.js';
import type { LoadedSettings } from '../settings/settings.js';
import { serveLiveness } from '../supervisor/liveness-port.js';
import { isFree } from '../supervisor/ports.js';
import { FailedStart, type NodePlan, Supervisor } from '../supervisor/supervisor.js';
import { exitAfterOutput } from '../terminal/output.js';
import { commandName, machineBanner } from './banner.js';
import { portInUse } from './listen-problem.js';
import { logOptions, NodeLog } from './log.js';
import { planMachine } from './machine-plan.js';
import { Reloader, type SettingsSource, updateChecker } from './reload.js';
import { stopTimeout } from './shutdown.js';
import { onStopSignals, type StopSignal } from './signals.js';
import { StartError } from './start-error.js';

/** A node exits by itself at its stop timeout. It is killed if it is still running this much later. */
const KILL_AFTER_MS = 1000;

/** Exits the process when the nodes have been stopped. Rejects with a StartError if one of them cannot start. */
export async function runMachine(
  loaded: LoadedSettings,
  source: SettingsSource,
  version: string,
): Promise<void> {
  const { settings, tls, warnings } = loaded;
  // The nodes cannot work out the default themselves, because only this process is the main process of a service.
  const stopMs = stopTimeout(settings['stop-timeout'], settings['drain-timeout'], process.env);
  const plan = planMachine(
    { ...settings, 'stop-timeout': stopMs },
    { cores: availableCores(), memory: memoryLimit() },
  );
  const output = logOptions(settings);
  const log = new NodeLog({ ...output, onDropped: (port) => supervisor.countDroppedLine(port) });
  const supervisor: Supervisor = new Supervisor({
    graceMs: stopMs + KILL_AFTER_MS,
    logged: ({ port }, line) => log.relay(port, line),
    complained: ({ port }, line) => log.warn(line, { nodePort: port }),
    reported: ({ port }, text) => log.warn(`The node ${text}.`, { nodePort: port }),
  });
  const signalled = new Promise<StopSignal>((resolve) =>
    onStopSignals(resolve, (code) => {
      supervisor.kill();
      log.flush();
      void exitAfterOutput(code);
    }),
  );
  await checkPorts(plan.nodes);
  const { host, 'liveness-port': livenessPort } = settings;
  if (livenessPort > 0 && !(await isFree(host, livenessPort)))
    throw livenessError(portInUse(host, livenessPort));
  await log.open();
  const check = updateChecker(loaded);
  const reloader = new Reloader(source.loaded, log, (update, changes) => {
    check(update);
    supervisor.reload(changes);
  });
  try {
    const started = supervisor.start(nodePlans(plan.nodes));
    source.hangUps.onReload(async () => {
      await reloader.reload(source.read);
      supervisor.setReloadRefused(reloader.isRefused);
    });
    const early = await Promise.race([started, signalled]);
    if (early === undefined) {
      if (livenessPort > 0)
        await serveLiveness(host, livenessPort, () => supervisor.stuckNodes).catch((error: unknown) => {
          throw livenessError(`The supervisor cannot listen on port ${livenessPort} (${reasonOf(error)}).`);
        });
      const ports = plan.nodes.map(({ port }) => port);
      const { addresses, budget } = plan;
      const httpPort = settings['http-port'] < 0 ? undefined : settings['http-port'];
      if (output.format === 'human') {
        const command = commandName(process.argv[1], process.cwd());
        const facts = { version, host, ports, httpPort, budget, command, pid: process.pid };
        const access = {
          hasPassword: settings.password !== '',
          hasUsers: settings['acl-file'] !== '',
          speaksTls: tls !== undefined,
        };
        output.screen.print(machineBanner({ ...facts, ...access, address: addresses[0] }, output.color));
      } else {
        const facts = { version, host, ports, maxMemoryBytes: budget.bytes, maxMemoryReason: budget.reason };
        log.info(`supervising ${counted(ports.length, 'node')}: ${addresses.join(', ')}`, facts);
      }
      for (const warning of [...warnings, ...plan.warnings]) log.warn(warning);
    }
    log.info(`stopping all nodes: ${await signalled}`);
  } catch (error) {
    if (!(error instanceof FailedStart)) throw error;
    throw new StartError(`The nodes could not start, because ${error.message}`, error.code);
  } finally {
    await supervisor.close();
    log.flush();
  }
  await exitAfterOutput(ExitCode.OK);
}

function livenessError(problem: string): StartError {
  return new StartError(`${problem}\nChoose another port with --liveness-port.`, ExitCode.UNAVAILABLE);
}

/** Checks all ports in advance. Otherwise, the other nodes would join the cluster only to leave it a moment later. */
async function checkPorts(nodes: readonly Settings[]): Promise<void> {
  const range = (name: 'port' | 'bus-port' | 'http-port'): string =>
    nodes.length === 1 ? `port ${nodes[0][name]}` : `ports ${nodes[0][name]} to ${nodes.at(-1)?.[name]}`;
  for (const { host, port, 'bus-port': busPort, 'http-port': httpPort } of nodes) {
    if (httpPort >= 0 && !(await isFree(host, httpPort)))
      throw new StartError(
        `${portInUse(host, httpPort)}\nThis command needs the HTTP ${range('http-port')}. Choose others with --http-port.`,
        ExitCode.UNAVAILABLE,
      );
    for (const one of [port, busPort]) {
      if (await isFree(host, one)) continue;
      throw new StartError(
        `${portInUse(host, one)}\nThis command needs the ${range('port')} and the bus ${range('bus-port')}. Choose others with --port or --bus-port.`,
        ExitCode.UNAVAILABLE,
      );
    }
  }
}

function nodePlans(nodes: readonly Settings[]): NodePlan[] {
  const ports = nodes.map(({ port }) => port);
  return nodes.map((settings) => ({
    port: settings.port,
    name: `the node on port ${settings.port}`,
    program: process.argv[1],
    // The node takes its port from the assignment. The flag tells the nodes apart in the process list.
    args: ['start', '--port', String(settings.port)],
    variables: process.env,
    assignment: { settings, ports },
  }));
}

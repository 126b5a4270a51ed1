/** Runs `nuthatch dashboard` until it receives SIGINT or SIGTERM. */
import type { NodeError } from '../../admin/connection/node-errors.js';
import { type Dashboard, startDashboard } from '../../admin/index.js';
import { addressText } from '../../base/index.js';
import { ExitCode } from '../exit-codes.js';
import type { TextFlags } from '../settings/flag-reader.js';
import { listenProblem } from '../start/listen-problem.js';
import { HangUps, onStopSignals } from '../start/signals.js';
import { exitAfterOutput, standardOutput } from '../terminal/output.js';
import { fail } from '../terminal/print-result.js';
import { dashboardAdvice, errorMessage } from '../text/error-text.js';
import { dashboardOptions } from './dashboard-flags.js';

export async function runDashboard(flags: TextFlags): Promise<ExitCode> {
  // The dashboard reads its files whenever it needs them, so it has nothing to reload.
  new HangUps().onReload(() => {});
  // Node.js would open a debugger, through which any local user could read the passwords.
  process.on('SIGUSR1', () => {});
  const output = standardOutput();
  const options = dashboardOptions(flags, process.env, (message) => process.stderr.write(`${message}\n`));
  if ('problems' in options) return fail(options.problems.join('\n'), ExitCode.USAGE);
  const stopped = new Promise((resolve) => onStopSignals(resolve, (code) => process.exit(code)));
  const [node] = options.nodes;
  const onCutOff = (reason: NodeError | undefined): void => {
    const text = reason
      ? `${errorMessage(reason)}\nThe dashboard keeps trying.`
      : 'The dashboard is connected.';
    process.stderr.write(`${text}\n`);
  };
  let dashboard: Dashboard;
  try {
    dashboard = await startDashboard({ ...options, advice: dashboardAdvice, onCutOff });
  } catch (error) {
    const problem = listenProblem(error, options, { prefix: '--dashboard-', allowsFreePort: false });
    if (problem === undefined) throw error;
    return fail(problem, ExitCode.UNAVAILABLE);
  }
  output.write(
    `The dashboard of ${addressText(node.host, node.port)} is at ${dashboard.url}\nPress Ctrl-C to stop it.\n`,
  );
  await stopped;
  await dashboard.close();
  return exitAfterOutput(ExitCode.OK);
}

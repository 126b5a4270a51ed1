/** The flags and the help of `nuthatch dashboard`. */
import type { Command } from 'commander';
import { addNodeFlags } from '../call/call-command.js';
import type { TextFlags } from '../settings/flag-reader.js';

export const DEFAULT_DASHBOARD_PORT = 8379;

export function addDashboard(program: Command): void {
  const command = program
    .command('dashboard')
    .summary('serve a live web page about a cluster or a node')
    .description(
      'Connects to a node, and serves a web page that shows the health, the hash ring, the traffic, the hot keys and the timeline of its cluster. ' +
        'The page never shows values, and cannot change anything.',
    );
  addNodeFlags(command)
    .option(
      '--dashboard-host <host>',
      'Address on which the page is served. Any address but loopback requires a dashboard password (default: NUTHATCH_DASHBOARD_HOST, or else 127.0.0.1)',
    )
    .option(
      '--dashboard-port <port>',
      `Port on which the page is served, or 0 for any free port (default: NUTHATCH_DASHBOARD_PORT, or else ${DEFAULT_DASHBOARD_PORT})`,
    )
    .option(
      '--dashboard-password <secret>',
      'Password that visitors must enter, with any user name (default: NUTHATCH_DASHBOARD_PASSWORD)',
    )
    .option(
      '--dashboard-password-file <file>',
      'File that contains that password (default: NUTHATCH_DASHBOARD_PASSWORD_FILE)',
    )
    .option(
      '--dashboard-names <names>',
      'Comma-separated host names under which visitors open the page. IP addresses and localhost always work (default: NUTHATCH_DASHBOARD_NAMES)',
    )
    .addHelpText('after', examples)
    .action(async (flags: TextFlags) => {
      const { runDashboard } = await import('./run-dashboard.js');
      process.exitCode = await runDashboard(flags);
    });
}

const examples = `
Examples:
  nuthatch dashboard
  nuthatch dashboard --host 10.0.0.1 --password-file password.txt
  nuthatch dashboard --dashboard-host 0.0.0.0 --dashboard-password-file pw.txt
`;

/** The flags and the help of `nuthatch up`. */
import type { Command } from 'commander';
import { DEFAULT_DASHBOARD_PORT } from '../dashboard/dashboard-command.js';
import { ExitCode } from '../exit-codes.js';
import type { TextFlags } from '../settings/flag-reader.js';
import { usageError } from '../usage/usage-error.js';

export function addUp(program: Command, version: string): void {
  program
    .command('up')
    .summary('start a whole cluster on this machine')
    .description(
      'Starts a cluster on this machine, with one process per node, and shows its state until you press Ctrl-C. ' +
        'It also serves the dashboard. The nodes and the dashboard listen only on 127.0.0.1. A node that exits is restarted.\n\n' +
        'By default, the cluster has one shard per CPU core, so that it can use the whole machine.',
    )
    .argument('[options...]', 'Options of `nuthatch start` to pass to every node. Write them after "--"')
    .option('--shards <number>', 'Number of shards (default: one per CPU core)')
    .option('--replicas <number>', 'Number of replicas per shard (default: 1)')
    .option(
      '-p, --port <port>',
      'Port of the first node. The other nodes use the ports that follow it (default: 6379)',
    )
    .option('--free-ports', 'If any of these ports is in use, move to the next range of free ports')
    .option(
      '--dashboard-port <port>',
      `Port of the dashboard. If it is 0 or in use, the dashboard takes a free port (default: NUTHATCH_DASHBOARD_PORT, or else ${DEFAULT_DASHBOARD_PORT})`,
    )
    .option('--dashboard', 'Serve the dashboard (the default)')
    .option('--no-dashboard', 'Do not serve the dashboard')
    .option(
      '--http-port <port>',
      'Port on which the first node serves /metrics, /healthz and /readyz. The other nodes use the ports that follow it (default: NUTHATCH_HTTP_PORT, or else none)',
    )
    .option(
      '--data <directory>',
      'Directory in which to keep the cluster configuration and the logs, so that the next run starts the same cluster. ' +
        'Cached keys are not kept (default: a temporary directory that is deleted on exit)',
    )
    .option(
      '--max-memory <size>',
      'Memory limit of each node (default: half of the memory of the machine or container, divided among the nodes)',
    )
    .option(
      '--password <secret>',
      'Password that clients must send, and that visitors of the dashboard must enter (default: NUTHATCH_PASSWORD, or else none)',
    )
    .option(
      '--user <name>',
      'User of an ACL file as whom this command manages the cluster, with the password above (default: NUTHATCH_USER)',
    )
    .option('--password-file <file>', 'File that contains the password (default: NUTHATCH_PASSWORD_FILE)')
    .option(
      '--tls-cert <file>',
      'Certificate of the nodes. If you set it, the nodes accept only TLS connections (default: NUTHATCH_TLS_CERT)',
    )
    .option('--tls-key <file>', 'Private key of the certificate (default: NUTHATCH_TLS_KEY)')
    .option(
      '--tls-ca <file>',
      'CA certificates used to verify client certificates (default: NUTHATCH_TLS_CA)',
    )
    .option(
      '--tls-clients <no|optional|required>',
      'Whether clients must present a certificate (default: NUTHATCH_TLS_CLIENTS, or else no)',
    )
    .addHelpText('after', upExamples)
    .configureOutput({
      outputError: (text, write) => write(usageError(text, unknownFlagAdvice)),
    })
    .action(async (rest: string[], flags: TextFlags, command: Command) => {
      const { up } = await import('./up.js');
      const { upOptions } = await import('./up-options.js');
      const options = upOptions(flags, process.env, rest);
      if ('problems' in options) command.error(options.problems.join('\n'));
      // The process exits explicitly, because requests to the nodes may still be in flight and would keep it alive.
      else {
        const { exitAfterOutput } = await import('../terminal/output.js');
        await exitAfterOutput(await up(options, version));
      }
    });
}

function unknownFlagAdvice(flag: string): string {
  return flag.startsWith('--dashboard-')
    ? 'For other options of the dashboard, add --no-dashboard and run `nuthatch dashboard`.\n'
    : `To pass an option to the nodes, write it after "--": nuthatch up -- ${flag} ...\n`;
}

const upExamples = `
Examples:
  nuthatch up                                  Start one shard per CPU core
  nuthatch up --shards 3 --replicas 1 -p 7000  Start 6 nodes on ports 7000-7005
  nuthatch up --data ./cluster                 Start the same cluster each time
  nuthatch up --shards 2 -- --max-stale 5s     Pass an option to every node

Things to try while the cluster is running:
  Open the dashboard. Its buttons kill a primary and add a shard.
  Press k to kill a primary, and watch its replica take over. If there is no
  terminal, send SIGUSR2 to the command instead.
  Press a to add a shard, or r to remove one, and watch the slots move. The
  command starts and stops the nodes that this takes.
  Run \`nuthatch cluster ring\` to see what happened, when and why.
  Run \`nuthatch cluster failover 1\` to promote a replica without losing writes.

Exit codes:
  ${ExitCode.OK}        The cluster was stopped by a signal, such as Ctrl-C.
  ${ExitCode.ERROR_REPLY}        The cluster could not be created.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       A port is in use, or a node could not start.
`;

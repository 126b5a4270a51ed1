/** The flags and the help of `nuthatch up`. */
import type { Command } from 'commander';
import type { TextFlags } from '../connection/flag-reader.js';
import { ExitCode } from '../exit-codes.js';
import { usageError } from '../usage-error.js';

export function addUp(program: Command, version: string): void {
  program
    .command('up')
    .helpOption('-h, --help', 'Print this help')
    .summary('start a whole cluster on this machine')
    .description(
      'Starts a cluster on this machine, with a process for each node, and shows its state until Ctrl-C. Nodes that end are ' +
        'restarted. They listen on 127.0.0.1 only.\n\n' +
        'With one shard for each core it uses the whole machine. Press k to kill a primary and watch the failover.',
    )
    .argument('[options...]', 'after --: options of `nuthatch start`, for each node')
    .option('--shards <number>', 'Number of shards (default: one for each core)')
    .option('--replicas <number>', 'Replicas of each shard (default: 1)')
    .option('-p, --port <port>', 'Port of the first node; the others use the next ports (default: 6379)')
    .option('--free-ports', 'If some of these ports are taken, use the next free ones')
    .option(
      '--data <folder>',
      'Keep the cluster and its logs, but no keys, for the next `up` with this folder ' +
        '(default: a temporary folder, and the cluster ends with the command)',
    )
    .option(
      '--max-memory <size>',
      'Memory of each node (default: half of that of the machine, or of its cgroup, divided by the nodes)',
    )
    .option('--password <secret>', 'Password that clients must give (default: NUTHATCH_PASSWORD, or none)')
    .option('--password-file <file>', 'File with the password (default: NUTHATCH_PASSWORD_FILE)')
    .option(
      '--tls-cert <file>',
      'Certificate of the nodes, which then require TLS (default: NUTHATCH_TLS_CERT, or none)',
    )
    .option('--tls-key <file>', 'Private key of the certificate (default: NUTHATCH_TLS_KEY)')
    .option('--tls-ca <file>', 'Authorities that may sign client certificates (default: NUTHATCH_TLS_CA)')
    .option(
      '--tls-clients <no|optional|required>',
      'Whether clients need a certificate (default: NUTHATCH_TLS_CLIENTS, or no)',
    )
    .addHelpText('after', upExamples)
    .configureOutput({
      outputError: (text, write) =>
        write(usageError(text, (flag) => `Options of the nodes go after --: nuthatch up -- ${flag} ...\n`)),
    })
    .action(async (rest: string[], flags: TextFlags, command: Command) => {
      const { up } = await import('./up.js');
      const { upOptions } = await import('./up-options.js');
      const options = upOptions(flags, process.env, rest);
      if ('problems' in options) command.error(options.problems.join('\n'));
      // Requests to nodes may still wait for an answer.
      else process.exit(await up(options, version));
    });
}

const upExamples = `
Examples:
  nuthatch up                                  a shard for each core
  nuthatch up --shards 3 --replicas 1 -p 7000  6 nodes on ports 7000 to 7005
  nuthatch up --data ./cluster                 the same cluster each time
  nuthatch up --shards 2 -- --max-stale 5s     with an option for each node

What to try:
  press k                      a primary is killed, and its replica takes over;
                               without a terminal use kill -USR2
  nuthatch cluster ring        what happened, when, and why
  nuthatch cluster failover 1  a hand-over without a gap

Exit codes:
  ${ExitCode.OK}        stopped by a signal
  ${ExitCode.ERROR_REPLY}        the cluster could not be created
  ${ExitCode.USAGE}       the command line is wrong
  ${ExitCode.UNAVAILABLE}       a port is taken, or a node cannot start
`;

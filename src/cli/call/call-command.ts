/** The flags and the help of `nuthatch call`, and the flags of all commands that connect to a node. */
import type { Command } from 'commander';
import type { TextFlags } from '../connection/flag-reader.js';
import { ExitCode } from '../exit-codes.js';

export function addCall(program: Command): void {
  const command = program
    .command('call')
    .helpOption('-h, --help', 'Print this help')
    .summary('send commands to a node and print the replies')
    .description(
      'Sends one command to a node and prints its reply, like redis-cli. ' +
        'Without a command, or with -, it reads commands from standard input, one a line.',
    )
    .argument('[command...]', 'the command and its arguments')
    .passThroughOptions();
  addNodeFlags(command)
    .option('-n, --db <number>', 'Database, from 0 to 15 (default: 0)')
    .option('--resp <2|3>', 'Protocol version (default: 2, and 3 with --json)')
    .option('--json', 'Print replies as JSON, one a line')
    .option('--raw', 'Print replies without types and quotes (default unless on a terminal)')
    .option('--no-raw', 'Print replies with types and quotes (default on a terminal)')
    .addHelpText('after', callExamples)
    .action(async (words: string[], flags: TextFlags, command: Command) => {
      const { call } = await import('./call.js');
      const { callOptions } = await import('./call-options.js');
      if (words.length === 0 && process.stdin.isTTY === true)
        command.error('give a command, such as: nuthatch call PING');
      if (/^[\w+]+:\/\//.test(words[0] ?? ''))
        command.error(
          'The first argument is a URL, not a command. Pass it with -u: nuthatch call -u URL PING',
        );
      const options = callOptions(flags, process.env, process.stdout.isTTY === true);
      if ('problems' in options) command.error(options.problems.join('\n'));
      else process.exitCode = await call(words, options);
    });
}

export function addNodeFlags(command: Command): Command {
  command
    .option(
      '--host <host>',
      'Address of the node; -h <host> works too (default: 127.0.0.1, or NUTHATCH_HOST)',
    )
    .option('-p, --port <port>', 'Port of the node (default: 6379, or NUTHATCH_PORT)')
    .option(
      '-u, --url <url>',
      'URL of the node, redis://[[user]:password@]host[:port][/db], or rediss:// for TLS; other flags override its parts',
    );
  return addAccessFlags(command);
}

export function addAccessFlags(command: Command): Command {
  return command
    .option('-a, --password <secret>', 'Password of the node (default: NUTHATCH_PASSWORD)')
    .option('--password-file <file>', 'File with the password (default: NUTHATCH_PASSWORD_FILE)')
    .option('--tls', 'Connect with TLS, which --tls-ca and --tls-cert imply')
    .option(
      '--tls-ca <file>',
      "Authorities that may sign the node's certificate (default: NUTHATCH_TLS_CA, or those of the system)",
    )
    .option('--tls-cert <file>', 'Client certificate, if the node asks for one (default: NUTHATCH_TLS_CERT)')
    .option('--tls-key <file>', 'Private key of that certificate (default: NUTHATCH_TLS_KEY)');
}

const callExamples = `
Examples:
  nuthatch call SET greeting "hello, world" EX 60
  nuthatch call GET greeting
  nuthatch call -h 10.0.0.1 -p 7000 PING
  nuthatch call --json MGET greeting nothing
  nuthatch call SUBSCRIBE news          prints what is published until Ctrl-C
  nuthatch call - < commands.txt        a command a line: SET key "two words"

Exit codes:
  ${ExitCode.OK}        no command was answered with an error
  ${ExitCode.ERROR_REPLY}        a command, or the password, was answered with an error
  ${ExitCode.USAGE}       the command line is wrong
  ${ExitCode.UNAVAILABLE}       no connection, or it broke
`;

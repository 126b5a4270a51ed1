/** Defines the flags and the help of `nuthatch call`, and the flags shared by all commands that connect to a node. */
import type { Command } from 'commander';
import { ExitCode } from '../exit-codes.js';
import type { TextFlags } from '../settings/flag-reader.js';

export function addCall(program: Command): void {
  const command = program
    .command('call')
    .summary('send commands to a node and print the replies')
    .description(
      'Sends one command to a node and prints its reply, like redis-cli. ' +
        'If you pass no command, or "-", it reads commands from standard input, one per line.',
    )
    .argument('[command...]', 'Redis command and its arguments')
    .passThroughOptions();
  addNodeFlags(command)
    .option('-n, --db <number>', 'Database number, from 0 to 15 (default: 0)')
    .option('--resp <2|3>', 'Protocol version (default: 2, or 3 for JSON output)')
    .option('--json', 'Print each reply as one line of JSON')
    .option('--raw', 'Print replies without types and quotes (the default if the output is not a terminal)')
    .option('--no-raw', 'Print replies with types and quotes (the default on a terminal)')
    .option('--one-shard', 'Accept that a command such as FLUSHALL reaches only one shard of a cluster')
    .addHelpText('after', callExamples)
    .action(async (words: string[], flags: TextFlags, command: Command) => {
      const { call } = await import('./call.js');
      const { callOptions } = await import('./call-options.js');
      if (words.length === 0 && process.stdin.isTTY === true)
        command.error('There is no command to send. Pass one, as in `nuthatch call PING`.');
      if (/^[\w+]+:\/\//.test(words[0] ?? ''))
        command.error(
          'The first argument is a URL, not a command. Pass the URL with -u, as in `nuthatch call -u URL PING`.',
        );
      if (
        /^LEASE\.(DEL|EXPIRE)TAG$/i.test(words[0] ?? '') &&
        words.some((word) => /\\(0|x00)tag:/.test(word))
      )
        command.error(
          'The name of a tag contains a zero byte, which a shell cannot pass. Use `nuthatch invalidate --prefix PREFIX --tag TAG`.',
        );
      const options = callOptions(flags, process.env, process.stdout.isTTY === true);
      if ('problems' in options) command.error(options.problems.join('\n'));
      else process.exitCode = await call(words, options);
    });
}

export function addNodeFlags(command: Command): Command {
  addAddressFlags(command).option(
    '-u, --url <url>',
    'URL of the node, in the form redis://[[user]:password@]host[:port][/db]. Use rediss:// for TLS. Other flags override the matching parts of the URL',
  );
  return addAccessFlags(command);
}

export function addAddressFlags(command: Command): Command {
  return command
    .option(
      '--host <host>',
      'Address of the node. You can also write -h <host> (default: NUTHATCH_HOST, or else 127.0.0.1)',
    )
    .option('-p, --port <port>', 'Port of the node (default: NUTHATCH_PORT, or else 6379)');
}

export function addAccessFlags(command: Command): Command {
  return command
    .option('--user <name>', 'Name of the user to log in as (default: NUTHATCH_USER, or else default)')
    .option('-a, --password <secret>', 'Password of the node (default: NUTHATCH_PASSWORD)')
    .option('--password-file <file>', 'File that contains the password (default: NUTHATCH_PASSWORD_FILE)')
    .option('--tls', 'Connect with TLS. This is implied if you set a CA file or a client certificate')
    .option(
      '--tls-ca <file>',
      "CA certificates used to verify the node's certificate (default: NUTHATCH_TLS_CA, or else the default CAs of Node.js)",
    )
    .option('--tls-cert <file>', 'Client certificate, if the node requires one (default: NUTHATCH_TLS_CERT)')
    .option('--tls-key <file>', 'Private key of the client certificate (default: NUTHATCH_TLS_KEY)');
}

const callExamples = `
Examples:
  nuthatch call SET greeting "hello, world" EX 60
  nuthatch call GET greeting
  nuthatch call -h 10.0.0.1 -p 7000 PING
  nuthatch call --json MGET greeting nothing
  nuthatch call SUBSCRIBE news      Print messages until you press Ctrl-C
  nuthatch call - < commands.txt    Send each line of a file as a command

Exit codes:
  ${ExitCode.OK}        All commands succeeded.
  ${ExitCode.ERROR_REPLY}        The node replied with an error, or rejected the password.
           An invalidation reached only one of several shards.
  ${ExitCode.USAGE}       The command line or a line of the input is invalid.
  ${ExitCode.UNAVAILABLE}       The connection could not be opened, or it was lost.
`;

/**
 * Handles the spellings of flags that Commander does not support. This runs before Commander parses the command line.
 *
 *   --status=true, --json=no    a boolean flag with a value
 *   --cluster yes               the same without `=`, in commands that take no arguments
 *   -h HOST                     the host, as in redis-cli; `-h` as the last argument still prints the help
 *
 * `-h HOST` must never print the help, because the help exits with code 0, which would make a health probe pass.
 */
import type { Command, Option } from 'commander';
import { shownValue } from '../../admin/text/safe-text.js';
import { toggle } from '../settings/option-kinds.js';

/**
 * Sets the boolean flags directly on their command, and returns the remaining arguments for Commander to parse.
 *
 * @throws {CommanderError} If a flag is invalid.
 */
export function readFlagSpellings(program: Command, args: readonly string[]): string[] {
  const rest = [...args];
  const kept: string[] = [];
  let command = program;
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    // The name of a Redis command and everything after it are sent to the node unchanged.
    if (word === '--' || (command.name() === 'call' && !/^-./.test(word))) return [...kept, word, ...rest];
    const spelled = word === '-h' && rest.length > 0 ? hostOrHelp(command, rest[0]) : word;
    const [, flag = spelled, value] = /^(--[^=]+)=(.*)$/s.exec(spelled) ?? [];
    const option = command.options.find(({ short, long }) => flag === short || flag === long);
    if (option !== undefined && !option.required && command !== program) {
      const hasNextValue =
        command.registeredArguments.length === 0 && 'value' in toggle().parse(rest[0] ?? '');
      setSwitch(command, option, value ?? (hasNextValue ? rest.shift() : undefined));
      continue;
    }
    kept.push(spelled);
    // The value of a flag may itself look like a flag.
    if (option?.required && value === undefined) kept.push(...rest.splice(0, 1));
    command = subcommand(command, word) ?? command;
  }
  return kept;
}

function hostOrHelp(command: Command, next: string): string {
  if (command.options.some(({ long }) => long === '--host')) return '--host';
  if (next.startsWith('-') || subcommand(command, next) !== undefined) return '-h';
  return command.error(
    'error: -h HOST must come after a command that accepts a host, as in `nuthatch call -h HOST PING`.\n' +
      'To print the help, use -h without a value.',
  );
}

function setSwitch(command: Command, option: Option, text = 'true'): void {
  const parsed = toggle().parse(text);
  if ('problem' in parsed) command.error(`${option.long}=${shownValue(text)} ${parsed.problem}`);
  command.setOptionValue(option.attributeName(), parsed.value !== option.negate);
}

function subcommand(command: Command, name: string): Command | undefined {
  return command.commands.find((one) => one.name() === name);
}

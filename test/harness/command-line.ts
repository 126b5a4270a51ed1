/** Helpers for the command lines of test programs, such as `npm run tool -- chaos`. */

/** Returns the options that `read` parses. It exits with code 0 after the help, and with 2 if `read` throws. */
export function optionsOf<T>(help: string, read: () => T | 'help'): T {
  let options: T | 'help';
  try {
    options = read();
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${help}`);
    process.exit(2);
  }
  if (options !== 'help') return options;
  process.stdout.write(help);
  process.exit(0);
}

/** Parses the value of an option as a number, and throws unless it is at least `least`. */
export function numberOf(name: string, text: string, least: number): number {
  const value = Number(text);
  if (text.trim() === '' || !(value >= least))
    throw new Error(`--${name} is ${text}: give a number from ${least} on`);
  return value;
}

/** Returns the value of an option, and throws unless it is one of the choices. */
export function oneOf<T extends string>(option: string, given: string, choices: readonly T[]): T {
  if (choices.includes(given as T)) return given as T;
  throw new Error(`--${option} must be one of ${choices.join(', ')}, but is ${given}.`);
}

/** Servers and workers are stopped on `exit`, which a signal alone does not cause. */
export function exitOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => process.exit(130));
}

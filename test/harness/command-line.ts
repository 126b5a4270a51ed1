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

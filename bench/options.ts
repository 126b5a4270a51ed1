/**
 * Parses the options of all benches, and reports all problems together.
 *
 *   arguments --parseArgs--> texts --resolve, with checks--> options | problems
 */
import { resolve as resolvePath } from 'node:path';

export type Parsed<Options> = Options | 'help' | { readonly problems: readonly string[] };

/** Converts the strings from the command line to values, and collects the problems. */
export class OptionChecks {
  readonly problems: string[] = [];

  number(name: string, text: string, least: number): number {
    const value = Number(text);
    if (!(value >= least))
      this.problems.push(`--${name} must be a number of at least ${least}, but is "${text}".`);
    return value;
  }

  integer(name: string, text: string, least: number): number {
    const value = Number(text);
    if (!Number.isInteger(value) || value < least)
      this.problems.push(`--${name} must be a whole number of at least ${least}, but is "${text}".`);
    return value;
  }

  numbers(name: string, texts: readonly string[], least: number): number[] {
    if (texts.length === 0) this.problems.push(`--${name} needs one or more numbers of at least ${least}.`);
    return texts.map((text) => this.number(name, text, least));
  }

  /** Returns the two cores of `--cores`, which are 0 and 1 by default. */
  cores(text = '0,1'): [number, number] {
    const cores = this.numbers('cores', list(text), 0);
    if (cores.length !== 2) this.problems.push(`--cores must name two cores, such as 0,1, but is "${text}".`);
    return [cores[0] ?? 0, cores[1] ?? 1];
  }

  /** Returns the strings that are known, and reports each other one as a problem. */
  some<T extends string>(name: string, texts: readonly string[], known: readonly T[]): T[] {
    if (texts.length === 0) this.problems.push(`--${name} is empty. Choose from: ${known.join(', ')}.`);
    return texts.filter((text): text is T => {
      const isKnown = (known as readonly string[]).includes(text);
      if (!isKnown)
        this.problems.push(`--${name} does not accept "${text}". Choose from: ${known.join(', ')}.`);
      return isKnown;
    });
  }
}

/** `read` calls parseArgs, which may throw; `resolve` converts its result. */
export function resolved<Values extends { readonly help?: boolean | undefined }, Options>(
  read: () => Values,
  resolve: (values: Values, checks: OptionChecks) => Options,
): Parsed<Options> {
  let values: Values;
  try {
    values = read();
  } catch (error) {
    return { problems: [(error as Error).message] };
  }
  if (values.help) return 'help';
  const checks = new OptionChecks();
  const options = resolve(values, checks);
  return checks.problems.length > 0 ? { problems: checks.problems } : options;
}

/** The items of a text such as "a, b". */
export function list(text: string): string[] {
  return text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

/** Resolves a path from the user's directory. npm runs a script in the root of the checkout, and passes on where the user was. */
export function userPath(path: string): string {
  return resolvePath(process.env['INIT_CWD'] ?? '', path);
}

/** A child process inherits the flag that names `nuthatch/register`, and would not start in a directory from which that name does not resolve. */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';

const NAME = 'nuthatch/register';
const IN_OPTIONS = /(?<=^|\s)(--import|--require|-r)[= ]+("?)nuthatch\/register\2(?=\s|$)/g;

/** Replaces the name by the path of its file, in the flags that child processes inherit. */
export function pinInChildren(): void {
  const path = ownPath();
  if (path === undefined) return;
  const valueFor = (flag: string): string => (flag === '--import' ? pathToFileURL(path).href : path);
  const { env, execArgv } = process;
  if (env['NODE_OPTIONS'] !== undefined)
    env['NODE_OPTIONS'] = env['NODE_OPTIONS'].replace(
      IN_OPTIONS,
      (_, flag: string) => `${flag} ${JSON.stringify(valueFor(flag))}`,
    );
  execArgv.forEach((argument, at) => {
    const [flag, value] = argument.split('=');
    if (argument === NAME) execArgv[at] = valueFor(execArgv[at - 1]);
    else if (value === NAME) execArgv[at] = `${flag}=${valueFor(flag)}`;
  });
}

/** Returns undefined if the library is part of a bundle. */
function ownPath(): string | undefined {
  try {
    return createRequire(import.meta.url).resolve(NAME);
  } catch {
    return undefined;
  }
}

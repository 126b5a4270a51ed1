/** A child process or a worker inherits the flag that names `nuthatch/register`, and would not start in a directory from which that name does not resolve. */
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { pathToFileURL } from 'node:url';
import threads, { type WorkerOptions } from 'node:worker_threads';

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
  pinInWorkers();
}

/** A worker inherits the flags as they were given. Once the directory has changed, it is therefore passed the current ones. */
function pinInWorkers(): void {
  const directory = process.cwd();
  threads.Worker = new Proxy(threads.Worker, {
    construct(Worker, [file, options]: [string | URL, WorkerOptions | undefined], target) {
      const start = (more?: WorkerOptions): object =>
        Reflect.construct(Worker, [file, { ...options, ...more }], target);
      if (options?.execArgv !== undefined || process.cwd() === directory) return start();
      try {
        return start({ execArgv: process.execArgv });
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        if (code !== 'ERR_WORKER_INVALID_EXEC_ARGV') throw error;
        // The message lists the flags that apply to the whole process, which a worker has anyway.
        const refused = message.split(/[:,] /);
        return start({ execArgv: process.execArgv.filter((flag) => !refused.includes(flag)) });
      }
    },
  });
  syncBuiltinESMExports();
}

/** Returns undefined if the library is part of a bundle. */
function ownPath(): string | undefined {
  try {
    return createRequire(import.meta.url).resolve(NAME);
  } catch {
    return undefined;
  }
}

/** One process of an application, with or without cached queries. It answers each message with the result of a command. */
import { Session } from 'node:inspector/promises';
import { connect } from './connect.js';
import { recordStatements } from './wire.js';

export interface Task {
  /** The URL of the module that starts the application. */
  readonly module: string;
  readonly action: 'start' | 'install';
  /** An empty directory. */
  readonly directory: string;
  readonly port: number;
  readonly databaseUrl: string;
  /** Without it, the process does not use Nuthatch. */
  readonly cacheUrl: string | undefined;
  /** A file from which the package is resolved. */
  readonly build: string | undefined;
}

process.once('disconnect', () => process.exit());
process.once('message', async (task: Task) => {
  process.chdir(task.directory);
  Object.assign(process.env, { NODE_ENV: 'production', XDG_CONFIG_HOME: task.directory });
  // The shops send several queries on one client at once, for which pg prints a warning.
  process.noDeprecation = true;
  const statements = recordStatements(Number(new URL(task.databaseUrl).port));
  const application = await import(task.module);
  const app = await application[task.action](task);
  const { followed } =
    task.cacheUrl === undefined ? {} : await connect(task.cacheUrl, task.databaseUrl, task.build);
  if (followed !== undefined) application.track(app, followed);

  const inspector = new Session();
  const commands = {
    statements,
    stats: () => followed?.stats() ?? {},
    advise: () => followed?.advise() ?? '',
    async startProfile() {
      inspector.connect();
      await inspector.post('Profiler.enable');
      return inspector.post('Profiler.start');
    },
    stopProfile: async () => (await inspector.post('Profiler.stop')).profile,
  };
  process.on('message', async (name: keyof typeof commands) => process.send?.(await commands[name]()));
  process.send?.('ready');
});

/** Runs the nodes of `nuthatch up`. It prints their warnings, and writes their logs to disk if the cluster is kept. */
import { type NodePlan, Supervisor } from '../supervisor/supervisor.js';
import { LogFile, shownLogLine } from './node-logs.js';
import type { UpNode } from './up-options.js';

/** How long the nodes get to shut down. By default, a node drains its clients for up to 5 s. */
const GRACE_MS = 8000;

interface LoggedPlan extends NodePlan {
  readonly log: LogFile | undefined;
}

export class UpNodes {
  readonly #supervisor: Supervisor<LoggedPlan>;
  readonly #variables: NodeJS.ProcessEnv;
  #isClosing = false;

  constructor(password: string, print: (line: string) => void) {
    this.#variables = { ...process.env, NUTHATCH_PASSWORD: password, NUTHATCH_PASSWORD_FILE: '' };
    const show = (line: string | undefined): void => {
      if (line !== undefined && !this.#isClosing) print(line);
    };
    const logged = ({ name, log }: LoggedPlan, line: string): void => {
      log?.write(line);
      show(shownLogLine(name, line));
    };
    this.#supervisor = new Supervisor({
      graceMs: GRACE_MS,
      logged,
      complained: logged,
      reported: ({ name }, text) => show(`${name}  ${text}`),
    });
  }

  get pids(): ReadonlyMap<number, number> {
    return this.#supervisor.pids;
  }

  start(nodes: readonly UpNode[]): Promise<void> {
    return this.#supervisor.start(
      nodes.map(({ logFolder, ...node }) => ({
        ...node,
        program: process.argv[1] ?? '',
        variables: this.#variables,
        log: logFolder === undefined ? undefined : new LogFile(logFolder),
      })),
    );
  }

  close(): Promise<void> {
    this.#isClosing = true;
    return this.#supervisor.close();
  }

  kill(): void {
    this.#supervisor.kill();
  }
}

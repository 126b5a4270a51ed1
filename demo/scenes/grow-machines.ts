/**
 * The machines of the scene `grow`. Each is a network namespace, or a loopback address where namespaces are not
 * permitted. Every command is printed, along with its output.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { removeDirectory, temporaryDirectory } from '../../bench/processes.js';
import { Network, networkProblem, type Place } from '../../test/chaos/network.js';
import { freeClusterPorts } from '../../test/harness/ports.js';
import { Command } from '../../test/harness/run-nuthatch.js';

const DEFAULT_PORT = 6379;

export class Machines {
  readonly places: readonly Place[];
  readonly password = randomUUID();
  readonly #secret = randomUUID();
  readonly #network: Network | undefined;
  readonly #directory = temporaryDirectory();
  readonly #commands: Command[] = [];
  readonly #onExit = (): void => this.destroy();

  private constructor(places: readonly Place[], network?: Network) {
    this.places = places;
    this.#network = network;
    process.once('exit', this.#onExit);
  }

  static async create(count: number): Promise<Machines> {
    const names = Array.from({ length: count }, (_, i) => `machine${i + 1}`);
    const network = networkOf(names);
    console.log(
      typeof network === 'string'
        ? `The machines are only loopback addresses, because ${network}.`
        : 'Each machine is a network namespace.',
    );
    console.log(
      'The password, the cluster secret and the data directory are set in environment variables.\n',
    );
    if (typeof network !== 'string') return new Machines(network.places, network);
    const port = await freeClusterPorts(2);
    return new Machines(names.map((name, i) => ({ name, host: `127.0.0.${i + 1}`, port, prefix: [] })));
  }

  get addresses(): string[] {
    return this.places.map(({ host, port }) => (port === DEFAULT_PORT ? host : `${host}:${port}`));
  }

  /** The two nodes of every machine. */
  get nodes(): { readonly host: string; readonly port: number }[] {
    return this.places.flatMap(({ host, port }) => [port, port + 1].map((port) => ({ host, port })));
  }

  /** The URL of the first node. */
  get url(): string {
    const [{ host, port }] = this.places;
    return `redis://:${this.password}@${host}:${port}`;
  }

  /** The flags that make a command talk to the first node. */
  get firstNodeFlags(): string[] {
    return flagsOf(this.places[0]);
  }

  /** Starts the machines from the index `from` up to, but not including, the index `to`. */
  async start(from: number, to: number): Promise<void> {
    const commands = this.places.slice(from, to).map((place, i) => {
      const others = this.addresses.slice(0, to).filter((_, other) => other !== from + i);
      const flags = [...flagsOf(place), '--join', others.join(','), '--max-memory', '1gb'];
      return this.#run(place, ['start', '--processes', '2', ...flags]);
    });
    const lines = await Promise.all(commands.map((command) => command.printed(/^.* is running .*$/m)));
    console.log(`${lines.map(([line]) => line).join('\n')}\n`);
  }

  /** Runs `nuthatch cluster` on the first machine, and rejects if it fails. */
  async cluster(...words: string[]): Promise<void> {
    const command = this.#run(this.places[0], ['cluster', ...words]);
    command.child.stdout?.on('data', (text) => process.stdout.write(text));
    command.child.stderr?.on('data', (text) => process.stderr.write(text));
    const { code } = await command.ended;
    if (code !== 0) throw new Error(`nuthatch cluster ${words[0]} has exited with code ${code}.`);
    console.log('');
  }

  /** Nodes exit when their supervisor is gone. */
  destroy(): void {
    process.off('exit', this.#onExit);
    for (const command of this.#commands) command.signal('SIGKILL');
    this.#network?.destroy();
    removeDirectory(this.#directory);
  }

  #run({ name, prefix }: Place, args: readonly string[]): Command {
    console.log(`${name}$ nuthatch ${args.join(' ')}`);
    const variables = {
      NUTHATCH_PASSWORD: this.password,
      NUTHATCH_CLUSTER_SECRET: this.#secret,
      NUTHATCH_DATA: join(this.#directory, name),
      // The output is not a terminal, so the default would be JSON.
      NUTHATCH_LOG_FORMAT: 'human',
    };
    const command = new Command(args, { prefix, variables });
    this.#commands.push(command);
    return command;
  }
}

/** Returns the namespaces, or the reason why there are none. */
function networkOf(names: readonly string[]): Network | string {
  try {
    return networkProblem() ?? new Network(names);
  } catch {
    return 'this process may not create network namespaces';
  }
}

function flagsOf({ host, port }: Place): string[] {
  return ['--host', host, ...(port === DEFAULT_PORT ? [] : ['--port', String(port)])];
}

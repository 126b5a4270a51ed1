/**
 * Measures how much of the JavaScript heap a node allocates for a command.
 *
 * A process of its own executes requests as they arrive from a socket, each alone. Its young generation is so large that
 * nothing is collected meanwhile, so the used heap grows by exactly what is allocated. With a single thread, V8 compiles
 * at the same points in each run.
 */
import { execFile } from 'node:child_process';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Block } from '../base/index.js';
import { startCacheNode } from './node.js';

const KEYS = 4000;
const WARM_UP_ROUNDS = 10;
/** The least of them counts, since V8 still compiles some code. */
const ROUNDS = 4;
const MINUS = 0x2d;
const VALUE = 'v'.repeat(64);
/** Time stands still, so no request waits for its turn. */
const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 1000 };

type Command = (n: number) => readonly string[];

const set: Command = (n) => ['SET', key(n), VALUE];
/** All requests of a command have the same length. */
const commands = {
  GET: (n) => ['GET', key(n)],
  SET: set,
  'SET with lifetime': (n) => [...set(n), 'PX', '3600000'],
  'MGET of 10 keys': (n) => ['MGET', ...Array.from({ length: 10 }, (_, more) => key(n + more))],
  DEL: (n) => ['DEL', key(n)],
  INCR: (n) => ['INCR', `count:${key(n)}`],
  'LEASE.GET': (n) => ['LEASE.GET', key(n)],
} satisfies Record<string, Command>;

/** Bytes for each command. `GET and an object` is a GET for which one more object is made. */
export type Allocated = Readonly<
  Record<keyof typeof commands | 'SET during a load' | 'GET and an object', number>
>;

export async function allocatedBytes(): Promise<Allocated> {
  const flags = ['--expose-gc', '--single-threaded', '--min-semi-space-size=64', '--max-semi-space-size=64'];
  // NODE_OPTIONS and code coverage would change the result. Node.js passes NODE_V8_COVERAGE on unless it is set here.
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, fileURLToPath(import.meta.url)], {
    env: { NODE_V8_COVERAGE: '' },
  });
  return JSON.parse(stdout) as Allocated;
}

function key(n: number): string {
  return `key:${String(n % KEYS).padStart(12, '0')}`;
}

/** The node reads the first `length` bytes of the block. The requests for all keys follow. */
interface Requests {
  readonly block: Block;
  readonly length: number;
}

function requestsOf(command: Command): Requests {
  const texts = Array.from({ length: KEYS }, (_, n) => {
    const words = command(n).map((word) => `$${word.length}\r\n${word}\r\n`);
    return `*${words.length}\r\n${words.join('')}`;
  });
  const [first = ''] = texts;
  return { block: Block.of(first + texts.join('')), length: first.length };
}

async function measure(): Promise<Record<string, number>> {
  const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes: 64 * 2 ** 20, clock });
  const lastReply: object[] = [];
  let executed = 0;
  let replies = 0;
  let makesObjects = false;
  const wire = {
    write(bytes: Uint8Array): boolean {
      if (bytes[0] === MINUS) throw new Error(Buffer.from(bytes).toString());
      replies++;
      if (makesObjects) lastReply[0] = { length: bytes.length };
      return true;
    },
    onSent: () => {},
  };
  const session = inside.sessions.open(new Socket(), wire);
  const execute = ({ block, length }: Requests): void => {
    for (let at = length; at < block.bytes.length; at += length) {
      block.bytes.copyWithin(0, at, at + length);
      inside.intake.receive(session, block, length);
      inside.flush();
    }
    executed += KEYS;
  };
  const filling = requestsOf(set);
  const bytesFor = (requests: Requests): number => {
    const rounds = Array.from({ length: ROUNDS }, () => {
      execute(filling);
      globalThis.gc?.();
      const before = process.memoryUsage().heapUsed;
      execute(requests);
      return (process.memoryUsage().heapUsed - before) / KEYS;
    });
    return Math.min(...rounds);
  };
  const all = Object.entries(commands).map(([name, command]) => [name, requestsOf(command)] as const);
  for (let round = 0; round < WARM_UP_ROUNDS; round++) {
    for (const [, requests] of all) {
      execute(filling);
      execute(requests);
    }
  }
  const measured = Object.fromEntries(all.map(([name, requests]) => [name, bytesFor(requests)]));
  execute(requestsOf(() => ['LEASE.GET', 'missing']));
  for (let round = 0; round < WARM_UP_ROUNDS; round++) execute(filling);
  measured['SET during a load'] = bytesFor(filling);
  makesObjects = true;
  measured['GET and an object'] = bytesFor(requestsOf(commands.GET));
  await running.stop();
  if (replies !== executed) throw new Error(`${replies} replies to ${executed} commands`);
  return measured;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) process.stdout.write(JSON.stringify(await measure()));

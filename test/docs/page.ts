/**
 * Runs the code blocks of one Markdown page, in order. They share a folder and a node:
 *
 *   sh              is run, and must succeed         console   input lines are run, and their output is compared
 *   sh serve        starts the node of the page      js, ts    are run as a module, whose output is in `// => x` lines
 *   json, toml      must be valid                    text      is not run
 *   sh machines     starts a machine for each line (see machines.ts), in place of the node of the page
 *   js NAME.mjs     is saved under that name in the folder of the page, for later blocks to run or import
 *
 * A block that is marked `no-run` is left to no-run-blocks.ts.
 *
 * The node has a free port. It replaces $PORT and 6379 (or the port on which the page starts the node) in all blocks,
 * and is the default of `nuthatch`, `npx nuthatch`, `redis-cli` and `redis-benchmark`. Another free port replaces 8080,
 * for web servers of the page.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse as parseToml } from 'smol-toml';
import { RawConnection } from '../harness/connection.js';
import { decode } from '../harness/frames.js';
import { freePort } from '../harness/ports.js';
import { installed, isServing, startNuthatch, type TestServer } from '../harness/servers.js';
import { type Block, blocksOf, matches, stepsOf } from './blocks.js';
import { Machines } from './machines.js';
import { showReply, splitArguments } from './transcript.js';

export interface PageResult {
  /** Number of blocks that ran with the output that the page shows. */
  readonly passed: number;
  /** `page:line: what is wrong`. */
  readonly problems: readonly string[];
  /** `page:line: what is missing and how to get it`. */
  readonly skips: readonly string[];
}

/** The checkout; this file runs from dist/test/docs. */
export const checkout = fileURLToPath(new URL('../../../', import.meta.url));

const blockLimitMs = 60_000;
const defaultPort = 6379;
const writtenWebPort = 8080;

/** Programs that blocks may use, but that may be missing on this machine, and how to install them. */
const optionalPrograms: Record<string, string> = {
  'redis-cli': 'apt-get install redis-tools',
  'redis-benchmark': 'apt-get install redis-tools',
  // The program `script` of util-linux, which runs a command in a terminal.
  script: 'apt-get install bsdutils',
};

/** Returns the path and the text of README.md and of every page in docs/. */
export function readPages(): [page: string, markdown: string][] {
  const pages = readdirSync(join(checkout, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => `docs/${path}`);
  return ['README.md', ...pages.sort()].map((page) => [page, readFileSync(join(checkout, page), 'utf8')]);
}

/** Runs all blocks of a page. */
export async function runPage(page: string, markdown: string): Promise<PageResult> {
  const session = new PageSession();
  const result = { passed: 0, problems: [] as string[], skips: [] as string[] };
  try {
    for (const block of blocksOf(page, markdown)) {
      if (block.words.includes('no-run')) continue;
      const where = `${block.page}:${block.line}:`;
      if (block.words.includes('machines') && process.platform !== 'linux') {
        result.skips.push(`${where} and the blocks after it need the loopback addresses of Linux`);
        break;
      }
      const missing = missingProgram(block);
      if (missing) {
        result.skips.push(`${where} needs ${missing}: ${optionalPrograms[missing]}`);
        continue;
      }
      try {
        await session.run(block);
        result.passed++;
      } catch (error) {
        result.problems.push(`${where} ${(error as Error).message}`);
      }
    }
  } finally {
    await session.end();
  }
  return result;
}

function missingProgram(block: Block): string | undefined {
  if (block.language !== 'sh' && block.language !== 'console') return undefined;
  if (block.language === 'console' && /^\$ /m.test(block.text) && !installed('script')) return 'script';
  const used = Object.keys(optionalPrograms).filter((name) =>
    new RegExp(`(^|[\\s|(])${name}\\b`, 'm').test(block.text),
  );
  return used.find((name) => !installed(name));
}

class PageSession {
  readonly #folder = newFolder();
  #port = 0;
  #webPort = 0;
  /** The port in the text of the page. */
  #writtenPort = defaultPort;
  #node: TestServer | undefined;
  #served: ChildProcess | undefined;
  #machines: Machines | undefined;
  #connection: RawConnection | undefined;
  /** The last lease token in an output. */
  #token = '';

  async run(block: Block): Promise<void> {
    const text = block.text;
    await this.#machines?.endAsTold(block.words);
    switch (block.language) {
      case 'sh':
        if (block.words.includes('serve')) await this.#serve(text);
        else if (block.words.includes('machines')) await this.#startMachines(text);
        else await this.#mustSucceed('bash', ['-euo', 'pipefail', '-c', text]);
        return;
      case 'console':
        return this.#transcript(block);
      case 'js':
      case 'ts': {
        const name = block.words.find((word) => word.endsWith('.mjs'));
        if (name === undefined) return this.#module(block);
        await this.#ensureNode();
        writeFileSync(join(this.#folder, name), this.#withPort(text));
        return;
      }
      case 'json':
        JSON.parse(text);
        return;
      case 'toml':
        parseToml(text);
        return;
      case 'text':
        return;
      case '':
        throw new Error(
          'the block names no language: write it behind the fence, `text` for what is no code.',
        );
      default:
        throw new Error(
          `nothing runs '${block.language}' blocks: see docs/internals/testing.md for those that run, or add no-run.`,
        );
    }
  }

  async end(): Promise<void> {
    this.#connection?.close();
    killGroup(this.#served);
    await this.#node?.stop();
    await this.#machines?.killAll();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Starts the node of the page if it does not run yet. */
  async #ensureNode(): Promise<void> {
    if (this.#port !== 0) return;
    this.#node = await startNuthatch();
    this.#port = this.#node.port;
    this.#webPort = await freePort();
    this.#linkPrograms();
  }

  async #serve(text: string): Promise<void> {
    this.#connection?.close();
    this.#connection = undefined;
    killGroup(this.#served);
    await this.#node?.stop();
    this.#node = undefined;
    this.#port = await freePort();
    this.#webPort = await freePort();
    this.#writtenPort = Number(/(?:--port|-p)[ =](\d+)/.exec(text)?.[1] ?? defaultPort);
    this.#linkPrograms();
    const child = this.#spawn('bash', ['-euo', 'pipefail', '-c', text]);
    this.#served = child.process;
    const until = performance.now() + blockLimitMs;
    while (!(await isServing(this.#port))) {
      if (child.process.exitCode !== null || performance.now() > until)
        throw new Error(`serves nothing:\n${child.output()}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  async #startMachines(text: string): Promise<void> {
    if (this.#machines === undefined) {
      this.#machines = await Machines.create(this.#folder);
      this.#port = this.#machines.port;
      this.#linkPrograms();
    }
    await this.#machines.start(text, (command, folder) => this.#spawn('bash', ['-c', command], folder));
  }

  async #mustSucceed(program: string, args: string[]): Promise<string> {
    await this.#ensureNode();
    const { code, output, stdout } = await this.#complete(program, args);
    if (code !== 0) throw new Error(`ended with ${code}:\n${output}`);
    return stdout;
  }

  async #transcript(block: Block): Promise<void> {
    await this.#ensureNode();
    for (const { prompt, input, expected } of stepsOf(block)) {
      const actual =
        prompt === '$'
          ? withoutErasedLines((await this.#complete('script', ['-qec', input, '/dev/null'])).output)
          : await this.#typed(splitArguments(input));
      if (!matches(expected, actual)) {
        throw new Error(
          `\`${input}\` answered\n${actual.trimEnd()}\nand the page says\n${expected.trimEnd()}`,
        );
      }
    }
  }

  async #typed(args: string[]): Promise<string> {
    this.#connection ??= await RawConnection.open(this.#port);
    this.#connection.request(...args.map((arg) => this.#withPort(arg === 'TOKEN' ? this.#token : arg)));
    const frame = await this.#connection.frame();
    if (!frame) throw new Error(`the node closed the connection at \`${args.join(' ')}\``);
    return this.#withDefaultPort(this.#withoutToken(showReply(decode(frame))));
  }

  async #module({ language, text, line }: Block): Promise<void> {
    await this.#ensureNode();
    const file = join(this.#folder, `.line-${line}.${language === 'ts' ? 'mts' : 'mjs'}`);
    writeFileSync(file, this.#withPort(text));
    if (language === 'ts') this.#compile(file);
    const stdout = await this.#mustSucceed(process.execPath, [
      '--enable-source-maps',
      file.replace(/mts$/, 'mjs'),
    ]);
    const expected = [...text.matchAll(/\/\/ => (.*)$/gm)].map((match) => match[1]).join('\n');
    if (expected !== '' && !matches(expected, stdout)) {
      throw new Error(`printed\n${stdout.trimEnd()}\nand the page says\n${expected}`);
    }
  }

  #compile(file: string): void {
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const options =
      '--strict --target es2023 --module nodenext --types node --skipLibCheck --ignoreConfig'.split(' ');
    const done = spawnSync(process.execPath, [compiler, ...options, file], {
      encoding: 'utf8',
      cwd: checkout,
    });
    if (done.status !== 0) throw new Error(`does not compile:\n${done.stdout}${done.stderr}`);
  }

  /** Runs a program until it ends, then ends the processes that it left in the background. */
  async #complete(
    program: string,
    args: string[],
  ): Promise<{ code: number | string; output: string; stdout: string }> {
    const child = this.#spawn(program, args);
    const timer = setTimeout(() => killGroup(child.process), blockLimitMs);
    const code = await new Promise<number | string>((resolve, reject) => {
      child.process.once('error', reject);
      child.process.once('exit', (exitCode, signal) => {
        killGroup(child.process);
        child.process.once('close', () => resolve(exitCode ?? signal ?? 'no exit code'));
      });
    });
    clearTimeout(timer);
    return {
      code,
      output: this.#withDefaultPort(child.output()),
      stdout: this.#withDefaultPort(child.stdout()),
    };
  }

  #spawn(
    program: string,
    args: string[],
    folder = this.#folder,
  ): { process: ChildProcess; output: () => string; stdout: () => string } {
    const env = {
      ...process.env,
      PATH: `${join(this.#folder, '.bin')}${delimiter}${process.env.PATH}`,
      PORT: String(this.#port),
      NUTHATCH_PORT: String(this.#port),
      NO_COLOR: '1',
      SHELL: '/bin/bash',
      ...this.#machines?.variables,
    };
    // The input of `script` stays open: it would pass the end on to its command, and the terminal would echo that.
    const child = spawn(
      program,
      args.map((arg) => this.#withPort(arg)),
      {
        cwd: folder,
        env,
        detached: true,
        stdio: [program === 'script' ? 'pipe' : 'ignore', 'pipe', 'pipe'],
      },
    );
    let output = '';
    let stdout = '';
    child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk;
      stdout += chunk;
    });
    child.stderr?.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk;
    });
    return { process: child, output: () => output, stdout: () => stdout };
  }

  /** `nuthatch` of this checkout, and the tools of Redis with the node's port as their default. */
  #linkPrograms(): void {
    const bin = join(this.#folder, '.bin');
    mkdirSync(bin, { recursive: true });
    const write = (name: string, command: string) => {
      writeFileSync(join(bin, name), `#!/bin/sh\nexec ${command} "$@"\n`);
      chmodSync(join(bin, name), 0o755);
    };
    write('nuthatch', `'${process.execPath}' '${join(checkout, 'bin', 'nuthatch.mjs')}'`);
    // The real npx would look for a package of that name in the registry.
    write('npx', 'env --');
    for (const name of ['redis-cli', 'redis-benchmark']) {
      const path = spawnSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).stdout.trim();
      if (path) write(name, `'${path}' -p ${this.#port}`);
    }
  }

  /** Lease tokens are different in each run, so pages contain TOKEN in place of the last one. */
  #withoutToken(text: string): string {
    return text.replace(/"([0-9a-f]{12}\.\d+\.\d+\.[0-9a-z]+)"/g, (_, token: string) => {
      this.#token = token;
      return '"TOKEN"';
    });
  }

  #withPort(text: string): string {
    if (this.#machines !== undefined) return this.#machines.withRealAddresses(text);
    return text
      .replace(new RegExp(`\\b${this.#writtenPort}\\b`, 'g'), String(this.#port))
      .replace(new RegExp(`\\b${writtenWebPort}\\b`, 'g'), String(this.#webPort));
  }

  #withDefaultPort(text: string): string {
    if (this.#machines !== undefined) return this.#machines.withWrittenAddresses(text);
    return text.replace(new RegExp(`\\b${this.#port}\\b`, 'g'), String(this.#writtenPort));
  }
}

/** Returns what remains on a terminal after a progress bar has been redrawn and removed. */
function withoutErasedLines(output: string): string {
  return output.replace(/^[^\n]*\u001b\[2K/gm, '');
}

/** Creates a directory inside the package, so that modules in it can import `nuthatch` and the checkout's packages. */
export function newFolder(): string {
  const parent = join(checkout, 'dist', '.docs');
  mkdirSync(parent, { recursive: true });
  return mkdtempSync(join(parent, 'page-'));
}

/** Ends a process and all that it has started: it is the leader of a process group. */
function killGroup(child: ChildProcess | undefined): void {
  if (child?.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGTERM');
  } catch {
    // The whole group has ended already.
  }
}

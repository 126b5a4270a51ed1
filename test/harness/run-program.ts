/** Runs an installed program, such as redis-cli or Python, and waits until it exits. */
import { spawn } from 'node:child_process';

/** The Python of the Linux distribution, even if another one is on the PATH. */
export const python = '/usr/bin/python3';

/** A value for the `skip` option of a test: false if redis-py is installed, or else how to install it. */
export const pythonRedisMissing = await runProgram(python, ['-c', 'import redis']).then(
  () => false as const,
  () => 'python3-redis is not installed: apt-get install python3-redis',
);

/** Returns the output. Rejects if the program fails. */
export function runProgram(program: string, args: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: 'pipe' });
    let output = '';
    child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()));
    child.on('error', reject);
    child.on('close', (code) => {
      if (code === 0) resolve(output);
      else
        reject(new Error(`${program} ${args.join(' ').slice(0, 300)} exited with code ${code}: ${output}`));
    });
    child.stdin.on('error', () => {});
    child.stdin.end(input);
  });
}

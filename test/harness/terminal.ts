/** Runs the `nuthatch` command in a pseudo-terminal, which a test can stop, resume and close. */

import { Command } from './run-nuthatch.js';
import { missing } from './servers.js';

export const missingTerminal = missing('python3');

/** Copies the screen to its output, obeys the lines of its input, and prints the status of the command at the end. */
const TERMINAL = `
import fcntl, os, pty, select, subprocess, sys, termios
master, slave = pty.openpty()
def control():
    if sys.argv[1] == 'controlling': fcntl.ioctl(0, termios.TIOCSCTTY, 0)
child = subprocess.Popen(sys.argv[2:], stdin=slave, stdout=slave, stderr=slave, start_new_session=True, preexec_fn=control)
os.write(1, b'pid %d\\n' % child.pid)
sources = [0, master]
while child.poll() is None:
    ready = select.select(sources, [], [], 0.05)[0]
    if master in ready: os.write(1, os.read(master, 65536))
    if 0 not in ready: continue
    word = os.read(0, 100).strip()
    if word == b'stop': termios.tcflow(slave, termios.TCOOFF)
    elif word == b'resume': termios.tcflow(slave, termios.TCOON)
    elif word == b'close': sources.remove(master); os.close(master)
    else: child.kill()
    os.write(1, b'done %s\\n' % word)
os.write(1, b'status %d\\n' % child.returncode)`;

export class TerminalCommand extends Command {
  /** @param isControlling If true, the command receives SIGHUP when the terminal is closed. */
  constructor(args: readonly string[], isControlling = false, variables: Record<string, string> = {}) {
    const prefix = ['python3', '-c', TERMINAL, isControlling ? 'controlling' : 'detached'];
    super(args, { prefix, variables: { NO_COLOR: '1', ...variables } });
  }

  async pid(): Promise<number> {
    return Number((await this.printed(/^pid (\d+)\n/))[1]);
  }

  /** A test may use each action once. */
  async terminal(action: 'stop' | 'resume' | 'close'): Promise<void> {
    this.child.stdin?.write(`${action}\n`);
    await this.printed(new RegExp(`done ${action}\n`));
  }

  /** Resolves with the exit code, or with the negative number of the signal that has ended the command. */
  async status(): Promise<number> {
    return Number((await this.printed(/status (-?\d+)\n/))[1]);
  }

  async kill(): Promise<void> {
    this.child.stdin?.end();
    await this.ended;
  }
}

// The shop of demo/shop for `npm start`: installs it when its lockfile changed, and runs it as a child process
// that sends its figures over an IPC channel. The shop ends with this process, since the channel closes.
//
//   node scripts/shop.mjs     only installs it

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Display } from '../demo/shop/display.mjs';
import { install, root } from './setup.mjs';

const folder = join(root, 'demo', 'shop');
/** Its packages are some 50 MB. */
const installLimitMs = 180_000;

/** Returns a message if it cannot be installed. */
export function installCatalog() {
  try {
    install(folder, 'the example shop', { timeoutMs: installLimitMs });
    return undefined;
  } catch (error) {
    // The first line of npm that is a sentence.
    const why = /npm error (?!(?:code|syscall|errno|path) )(\S.*)/.exec(error.message)?.[1];
    return `The example shop is not installed: ${why ?? error.message}\nThe cache starts without it. With a network, npm start installs it.`;
  }
}

/**
 * Runs the shop on the cache at `cacheUrl` and shows its figures. Returns `stop`, and `showBelow` for a text below the
 * figures: a function of the space that is left, `(columns, rows) => text`.
 */
export function startCatalog(cacheUrl, { isBlock }) {
  const shop = spawn(process.execPath, [join(folder, 'main.mjs')], {
    cwd: folder,
    env: { ...process.env, CACHE_URL: cacheUrl },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  const display = new Display({ isBlock });
  let isStopping = false;
  for (const [from, to] of [
    [shop.stdout, process.stdout],
    [shop.stderr, process.stderr],
  ]) {
    from.setEncoding('utf8').on('data', (text) => isStopping || to.write(text));
  }
  shop.on('message', ({ figures }) => isStopping || display.show(figures));
  shop.on('error', (error) => ended(error.message));
  shop.on('exit', (code, signal) => ended(signal ?? `code ${code}`));
  // The shop must not keep this process alive.
  shop.unref();
  shop.channel?.unref();

  function ended(how) {
    if (isStopping) return;
    isStopping = true;
    display.hide();
    process.stdout.write(`the shop has ended (${how}); the cache still runs\n`);
  }

  const stop = () => {
    isStopping = true;
    if (shop.connected) shop.disconnect();
  };
  return { stop, showBelow: (block) => display.showBelow(block) };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const problem = installCatalog();
  if (problem !== undefined) {
    process.stderr.write(`${problem}\n`);
    process.exitCode = 1;
  }
}

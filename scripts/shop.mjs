// Installs and runs the demo shop in demo/shop for `npm start`. The shop is a child process that sends its statistics
// over an IPC channel. When this process exits, the channel closes and the shop exits too.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { wrapped } from '#src/cli/terminal/text-style.js';
import { Display } from '../demo/shop/display.mjs';
import { install, root } from './setup.mjs';

const folder = join(root, 'demo', 'shop');
/** The limit is generous because the packages of the shop take about 50 MB. */
const installLimitMs = 180_000;

/** Installs the packages of the shop unless they are up to date. Returns a message if that fails. */
export function installShop() {
  try {
    install(folder, 'the demo shop', { timeoutMs: installLimitMs });
    return undefined;
  } catch (error) {
    // Skip the lines in which npm prints only an error code or a path, and take the first explanation.
    const why = /npm error (?!(?:code|syscall|errno|path) )(\S.*)/.exec(error.message)?.[1];
    return `The demo shop could not be installed: ${why ?? error.message}\nThe cache starts without it. Run npm start again when the network is available.`;
  }
}

/**
 * Runs the shop on the cache at `cacheUrl` and displays its statistics. If there is a `dashboard`, the two link to each
 * other. Returns these functions:
 *
 * - `stop` stops the shop, and erases its statistics.
 * - `measure` takes an event of the channel nuthatch:failover. When the failover is over, the shop's report is printed,
 *   and shown in the dashboard.
 * - `showBelow` displays more text below the statistics. It takes a function `(columns, rows) => text`, which receives
 *   the space that is left in the terminal.
 */
export function startShop(cacheUrl, { isBlock, dashboard }) {
  const shop = spawn(process.execPath, [join(folder, 'main.mjs')], {
    cwd: folder,
    env: { ...process.env, CACHE_URL: cacheUrl, ...(dashboard && { DASHBOARD_URL: dashboard.url }) },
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
  shop.on('message', ({ url, figures, report }) => {
    if (isStopping) return;
    if (url !== undefined) dashboard?.linkToShop(url);
    if (figures !== undefined) display.show(figures);
    if (report !== undefined) {
      process.stdout.write(`${wrapped(report.text, process.stdout.columns || Infinity, '')}\n`);
      dashboard?.notify(report.text, report.tone);
    }
  });
  shop.on('error', (error) => ended(error.message));
  shop.on('exit', (code, signal) => ended(signal ?? `code ${code}`));
  // The shop must not keep this process alive.
  shop.unref();
  shop.channel?.unref();

  function ended(how) {
    if (isStopping) return;
    isStopping = true;
    display.hide();
    process.stdout.write(`The shop has exited (${how}). The cache is still running.\n`);
  }

  const stop = () => {
    isStopping = true;
    // Statistics that stayed below the last message would look as if everything were still running.
    display.erase();
    if (shop.connected) shop.disconnect();
  };
  // The callback keeps a shop that has just exited from causing an error event.
  const measure = (event) => shop.send(event, () => {});
  return { stop, measure, showBelow: (block) => display.showBelow(block) };
}

// `npm start`: prepares the checkout, then runs `nuthatch up` on free ports, with the example shop on the cluster.
//
//   npm start -- --shards 2     further arguments for the command
//   npm start -- --no-shop      the cluster alone
//   npm start -- --lone         one node, with the options of `nuthatch start`
//   LOAD=500 npm start          a setting of the shop
//
// The command runs in this process; the nodes, the shop, its load and its database are child processes. A signal to npm
// reaches only the shell in which npm runs scripts, so the cluster stops when that shell is gone.

import { subscribe } from 'node:diagnostics_channel';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { root, setup } from './setup.mjs';

/** How often to check that the shell of npm still runs. */
const parentCheckMs = 200;
const parent = process.ppid;
const program = join(root, 'bin', 'nuthatch.mjs');
const [noShop, lone] = ['--no-shop', '--lone'];
const args = process.argv.slice(2).filter((arg) => arg !== noShop && arg !== lone);
const isLone = process.argv.includes(lone);
const asksHelp = args.some((arg) => arg === '--help' || arg === '-h');
/** A default that leaves enough memory for the shop and its database beside six nodes. */
const memory = ['--max-memory', '128mb'];
const cluster = ['--shards', '3', '--replicas', '1', ...memory];

const help = `npm start [-- options]: a cluster on free ports, with the example shop on it

  --no-shop     the cluster alone
  --lone        one node instead; its options are those of nuthatch start

  PORT          variable: port of the shop, 8080 unless that is taken
  LOAD          variable: requests a second that the shop sends to itself
  CACHE_URL     variable: another cache for the shop
  DATABASE_URL  variable: another database for the shop, postgres://...

The other options are those of this command:

`;

try {
  setup();
  if (asksHelp) process.stdout.write(help);
  const hasShop = !asksHelp && !process.argv.includes(noShop) && (await addShop());
  // The shop shows its figures where the node would show its traffic.
  const status = hasShop ? [] : ['--status'];
  const command = isLone
    ? ['start', '--free-port', ...memory, ...status]
    : ['up', '--free-ports', ...cluster];
  process.argv = [process.execPath, program, ...command, ...args];
  if (process.env.npm_lifecycle_event === 'start') endWithParent();
  await import(pathToFileURL(program).href);
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

/** Starts the shop as soon as the cache listens. Returns false if it cannot be installed. */
async function addShop() {
  const { installCatalog, startCatalog } = await import('./shop.mjs');
  const problem = installCatalog();
  if (problem !== undefined) {
    process.stderr.write(`${problem}\n`);
    return false;
  }
  subscribe('nuthatch:listening', (cache) => {
    const own = process.env.CACHE_URL || undefined;
    if (own !== undefined) process.stdout.write('the shop uses the cache in CACHE_URL, not this one\n');
    // The status line of the node, and a JSON log, which bypasses the stdout of this process, would overwrite a block.
    const isBlock = !isLone || !args.some((arg) => /--status|json/.test(arg));
    const shop = startCatalog(own ?? urlsOf(cache), { isBlock });
    subscribe('nuthatch:status', shop.showBelow);
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, shop.stop);
  });
  return true;
}

/** Uses the loopback address if the node listens on all addresses. */
function urlsOf({ host, port, ports = [port], password }) {
  const name = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host;
  const user = password === '' ? '' : `:${encodeURIComponent(password)}@`;
  return ports.map((one) => `redis://${user}${name.includes(':') ? `[${name}]` : name}:${one}`).join(',');
}

/**
 * Detects by the parent process id that the shell is gone. Sends one signal, since a second one would skip the clean
 * shutdown.
 */
function endWithParent() {
  const check = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(check);
    process.kill(process.pid, 'SIGTERM');
  }, parentCheckMs);
  check.unref();
  // By then the command has its own signal handlers.
  subscribe('nuthatch:listening', () => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => clearInterval(check));
  });
}

// `npm start` prepares the checkout, runs `nuthatch up` with its dashboard on free ports, and starts the demo shop on
// that cluster.
//
//   npm start -- --shards 2     passes more arguments to `nuthatch up`
//   npm start -- --no-shop      starts only the cluster and the dashboard
//   npm start -- --lone         starts a standalone node, and accepts the options of `nuthatch start`
//   LOAD=500 npm start          changes a setting of the shop
//
// The nuthatch command runs in this process. The nodes, the shop, its traffic generator and its database are child
// processes. A signal that is sent to npm reaches only the shell in which npm runs this script, so the script watches
// that shell and stops the cluster when the shell has exited.

import { subscribe } from 'node:diagnostics_channel';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { root, setup } from './setup.mjs';

/** How often the script checks that npm's shell is still running. */
const parentCheckMs = 200;
const parent = process.ppid;
const program = join(root, 'bin', 'nuthatch.mjs');
const [noShop, lone] = ['--no-shop', '--lone'];
const args = process.argv.slice(2).filter((arg) => arg !== noShop && arg !== lone);
const isLone = process.argv.includes(lone);
const asksHelp = args.some((arg) => arg === '--help' || arg === '-h');
const wantsShop = !asksHelp && !process.argv.includes(noShop);
/** A program reads a JSON log, so the sentences for people are left out. */
const isJson = isLone && args.some((arg) => /^(--log-format=)?json$/.test(arg));
/** This default leaves enough memory for the shop and its database next to six nodes. */
const memory = ['--max-memory', '128mb'];
const cluster = ['--shards', '3', '--replicas', '1', ...memory];

const introduction = `Nuthatch is a cache for Node.js that makes one database query per miss across
all your processes, and serves no stale value after a delete.
`;
const invitation = `To see both, open the demo shop when its address appears below, and click its
two buttons.
`;

const help = `Usage: npm start [-- options]

Starts a cluster on free ports, its dashboard, and the demo shop. While they are
running, press k to kill a primary, a to add a shard, or r to remove one.

  --no-shop                Do not start the shop.
  --no-dashboard           Do not serve the dashboard.
  --dashboard-port <port>  Serve the dashboard on this port, if it is free.
  --lone                   Start a standalone node instead of a cluster, with
                           the options of nuthatch start.

These environment variables configure the shop:

  PORT          The port of the shop. The default is 8080, if that port is free.
  LOAD          The number of requests per second that the shop sends to itself.
  CACHE_URL     The URL of another cache for the shop to use.
  DATABASE_URL  The postgres:// URL of another database for the shop to use.

All other options are passed to the following command.

`;

try {
  if (!asksHelp && !isJson) process.stdout.write(`${introduction}${wantsShop ? invitation : ''}\n`);
  setup();
  if (asksHelp) process.stdout.write(help);
  const dashboardOf = isLone ? await loneDashboard() : (cache) => cache.dashboard;
  const openShop = wantsShop ? await installedShop() : undefined;
  subscribe('nuthatch:listening', async (cache) => {
    const dashboard = await dashboardOf(cache);
    openShop?.(cache, dashboard);
  });
  // `nuthatch up` says this by itself, but the log of `nuthatch start` only says that it is stopping.
  if (isLone && !isJson)
    subscribe('nuthatch:listening', () =>
      process.once('exit', () => process.stdout.write('Nuthatch has stopped.\n')),
    );
  // The shop displays its statistics where the node would otherwise display its status line.
  const status = openShop ? [] : ['--status'];
  const command = isLone
    ? ['start', '--free-port', ...memory, ...status]
    : ['up', '--free-ports', ...cluster];
  process.argv = [process.execPath, program, ...command, ...args];
  if (process.env.npm_lifecycle_event === 'start') stopWithParent();
  await import(pathToFileURL(program).href);
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

/**
 * Removes the dashboard's flags from `args`, because `nuthatch start` has no dashboard. Returns a function that starts
 * the dashboard of a node that is listening.
 */
async function loneDashboard() {
  const { FlagReader } = await import('#src/cli/settings/flag-reader.js');
  const { reachableHost } = await import('#src/admin/connection/node-address.js');
  const { startOwnDashboard } = await import('#src/cli/up/up-dashboard.js');
  const { dashboardPortOf } = await import('#src/cli/up/up-options.js');
  const options = {
    dashboard: { type: 'boolean' },
    'dashboard-port': { type: 'string' },
    'no-dashboard': { type: 'boolean' },
  };
  const { values, tokens } = parseArgs({ args, options, strict: false, tokens: true });
  for (const { name, index, inlineValue } of tokens.toReversed())
    if (Object.hasOwn(options, name)) args.splice(index, inlineValue === false ? 2 : 1);
  if (values['dashboard-port'] === true)
    throw new Error('--dashboard-port needs a port, or 0 for any free port.');
  const flags = { dashboard: !values['no-dashboard'], dashboardPort: values['dashboard-port'] };
  const reader = new FlagReader(flags, process.env);
  const dashboardPort = dashboardPortOf(flags, reader);
  if (reader.problems.length > 0) throw new Error(reader.problems.join('\n'));

  return async ({ host, port, password, tls, prefaces }) => {
    if (dashboardPort === undefined) return undefined;
    const started = startOwnDashboard({
      nodes: [{ host: reachableHost(host), port }],
      access: { password, tls: tls && { isChecked: false, cert: tls.cert, key: tls.key } },
      port: dashboardPort,
    });
    prefaces.push(started.then(({ text }) => text));
    return (await started).dashboard;
  };
}

/** Returns a function that starts the shop on a cache that is listening, or undefined if it cannot be installed. */
async function installedShop() {
  const { installShop, startShop } = await import('./shop.mjs');
  const problem = installShop();
  if (problem !== undefined) {
    process.stderr.write(`${problem}\n`);
    return undefined;
  }
  return (cache, dashboard) => {
    const own = process.env.CACHE_URL || undefined;
    if (own !== undefined)
      process.stdout.write('The shop uses the cache in CACHE_URL instead of this one.\n');
    // The shop normally redraws its statistics in place, as a block. The node's status line would overwrite that
    // block, and so would a JSON log, which bypasses process.stdout.
    const isBlock = !isLone || !args.some((arg) => /--status|json/.test(arg));
    const shop = startShop(own ?? urlsOf(cache), { isBlock, dashboard });
    if (own === undefined) subscribe('nuthatch:failover', shop.measure);
    subscribe('nuthatch:status', shop.showBelow);
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, shop.stop);
  };
}

/** Returns the URLs of the nodes, separated by commas. A wildcard address is replaced by the loopback address. */
function urlsOf({ host, port, ports = [port], password }) {
  const name = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host;
  const user = password === '' ? '' : `:${encodeURIComponent(password)}@`;
  return ports.map((one) => `redis://${user}${name.includes(':') ? `[${name}]` : name}:${one}`).join(',');
}

/**
 * Stops this process when npm's shell has exited, which shows as a change of the parent process id. It sends only one
 * signal, because a second one would skip the graceful shutdown.
 */
function stopWithParent() {
  const check = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(check);
    process.kill(process.pid, 'SIGTERM');
  }, parentCheckMs);
  check.unref();
  // The command has installed its own signal handlers by the time it is listening.
  subscribe('nuthatch:listening', () => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => clearInterval(check));
  });
}

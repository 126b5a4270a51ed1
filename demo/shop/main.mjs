/**
 * The shop as a process.
 *
 *   alone (npm start here)            shows its figures, ends with Ctrl-C, SIGTERM, or with the npm that started it
 *   with an IPC channel (npm start    sends its figures to its parent each second, measures the failovers that the
 *   of the repository)                parent announces, and ends when the parent does
 */
import { readSettings, SettingsError } from './settings.mjs';
import { failoverSentence } from './status.mjs';

const FIGURES_MS = 1_000;
const PARENT_CHECK_MS = 500;
/** After this time the process ends even if the parts of the shop do not. */
const STOP_TIMEOUT_MS = 3_000;

const isChild = process.send !== undefined;
const parent = process.ppid;
/** @type {Awaited<ReturnType<typeof import('./app.mjs').startApp>> | undefined} */
let app;
let isStopping = false;
/** @type {NodeJS.Timeout | undefined} */
let timer;
/** @type {import('./display.mjs').Display | undefined} */
let display;

for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM'])) process.on(signal, () => void end(0));
if (isChild) process.on('disconnect', () => void end(0)).on('message', measureFailover);
// npm does not forward signals to its scripts.
else if (process.env.npm_lifecycle_event === 'start')
  setInterval(() => process.ppid === parent || void end(0), PARENT_CHECK_MS).unref();

try {
  const settings = readSettings(process.env);
  if (settings.databaseUrl === undefined) say('Starting the demo shop. Its database takes a few seconds.');
  const { startApp } = await import('./app.mjs');
  const started = await startApp(settings, say);
  app = started;
  if (isStopping) await end(0);
  say(`The demo shop is running at ${started.url}`);
  say('Open it, and click the two buttons at the top to compare Nuthatch with plain GET and SET.');
  if (isChild) {
    tellParent({ url: started.url });
    timer = setInterval(() => tellParent({ figures: started.figures() }), FIGURES_MS);
  } else {
    const { Display } = await import('./display.mjs');
    const shown = (display = new Display());
    timer = setInterval(() => shown.show(started.figures()), FIGURES_MS);
  }
} catch (error) {
  process.stderr.write(`${explained(error)}\n`);
  await end(1);
}

/** @param {{ shard: number, step: 'killed' | 'replaced' }} message */
async function measureFailover({ shard, step }) {
  if (step === 'killed') return app?.failovers?.begin(shard);
  const failover = await app?.failovers?.end(shard);
  if (failover === undefined) {
    const why = app !== undefined && app.failovers === undefined ? 'LOAD is 0' : 'it was still starting';
    const text = `The shop did not measure the failover of shard ${shard}, because ${why}.`;
    return tellParent({ report: { text, tone: 'neutral' } });
  }
  const tone = failover.failed + failover.oldSeen === 0 ? 'good' : 'warning';
  tellParent({ report: { text: failoverSentence(failover), tone } });
}

/** @param {object} message */
function tellParent(message) {
  if (process.connected) process.send?.(message);
}

/** May be called again. @param {number} code */
async function end(code) {
  if (isStopping && app === undefined) process.exit(code);
  if (isStopping) return;
  isStopping = true;
  clearInterval(timer);
  display?.end();
  setTimeout(() => process.exit(code), STOP_TIMEOUT_MS).unref();
  await app?.stop();
  if (!isChild && app !== undefined) say('The demo shop has stopped.');
  process.exit(code);
}

/** @param {string} text */
function say(text) {
  process.stdout.write(`${text}\n`);
}

/** The reason and the remedy. @param {any} error @returns {string} */
function explained(error) {
  if (error instanceof SettingsError) return error.message;
  const message = error?.message || String(error);
  switch (error?.code) {
    case 'ERR_MODULE_NOT_FOUND':
      return /nuthatch/.test(message) && !/pg|color|ioredis/.test(message)
        ? `Nuthatch has not been built. Run npm run build in the root of the repository. (${message})`
        : `A dependency of the demo is missing. Run npm install in demo/shop. (${message})`;
    case 'EADDRINUSE':
      return `Port ${process.env.PORT} is already in use. Set PORT to another port, or to 0 for a free one.`;
    case 'EACCES':
      return `You are not allowed to listen on port ${process.env.PORT}. Set PORT to 1024 or higher, or to 0 for a free one.`;
    case 'OPTIONS':
      return `CACHE_URL: ${error.problems.join(' ')}`;
    case '42501':
      return `PostgreSQL denied access (${message}). The user in DATABASE_URL must be allowed to create and use the schema paint_shop.`;
    default:
      return `The shop cannot start: ${error?.stack ?? message}`;
  }
}

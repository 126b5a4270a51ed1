import type { SubcommandName } from '../../../resp/index.js';
import { DATABASE_COUNT } from '../../../store/index.js';
import { Access } from '../../acl/user.js';
import { reply } from '../../connection/reply.js';
import type { CommandNode, CommandSession, Handler } from '../../dispatch/command-node.js';
import { residentBytes } from '../../observe/process-facts.js';
import { REDACTED } from '../../observe/secrets.js';
import { textsFrom } from '../arguments.js';
import { subcommandSyntax } from '../errors.js';

const DEFAULT_SLOWLOG_ENTRIES = 10;

export const slowlogHandlers = {
  'slowlog|get'(session, request) {
    const { out, node } = session;
    if (request.count > 3) return out.error(subcommandSyntax(request));
    const count = request.count === 3 ? request.integer(2) : DEFAULT_SLOWLOG_ENTRIES;
    if (count === undefined || count < -1)
      return out.error('ERR count should be greater than or equal to -1');
    const entries = node.slowlog.latest(count === -1 ? node.slowlog.length : count);
    // The arguments contain the keys and values of all users.
    const showsArguments = session.user.mayAccessAll(Access.READ);
    const fields = entries.map((one) => [
      one.id,
      one.atSeconds,
      one.elapsedUs,
      showsArguments ? one.args : [one.args[0], REDACTED],
      one.address,
      one.clientName,
    ]);
    reply(out, fields);
  },

  'slowlog|len': (session) => session.out.integer(session.node.slowlog.length),

  'slowlog|reset'(session) {
    session.node.slowlog.clear();
    session.out.ok();
  },
} satisfies Partial<Record<SubcommandName<'slowlog'>, Handler>>;

export const latencyHandlers = {
  'latency|latest'({ out, node }) {
    const events = node.latency.events();
    reply(
      out,
      events.map(({ event, latest, maxMs }) => [event, latest.atSeconds, latest.ms, maxMs]),
    );
  },

  'latency|history'({ out, node }, request) {
    const samples = node.latency.history(request.text(2));
    reply(
      out,
      samples.map(({ atSeconds, ms }) => [atSeconds, ms]),
    );
  },

  'latency|reset'(session, request) {
    session.out.integer(session.node.latency.reset(textsFrom(request, 2)));
  },

  'latency|graph'(session, request) {
    const event = request.text(2);
    const samples = session.node.latency.history(event);
    if (samples.length === 0) return session.out.error(`ERR No samples available for event '${event}'`);
    const maxMs = Math.max(...samples.map((sample) => sample.ms));
    const lines = samples.map(
      ({ atSeconds, ms }) => `${atSeconds} ${'#'.repeat(Math.ceil((40 * ms) / maxMs))} ${ms} ms\n`,
    );
    session.out.verbatim('txt', `${event} - high ${maxMs} ms\n${lines.join('')}`);
  },

  'latency|doctor': (session) => session.out.verbatim('txt', diagnose(session)),

  /** LATENCY HISTOGRAM [command ...]. The name of a parent includes its subcommands. */
  'latency|histogram'(session, request) {
    const { out, node } = session;
    const wanted = new Set(textsFrom(request, 2).map((name) => name.toLowerCase()));
    const all = node.commands.list.flatMap((command) => [command, ...command.children]);
    const isWanted = (name: string): boolean => wanted.has(name) || wanted.has(name.split('|')[0]);
    const chosen = all.filter(({ calls, name }) => calls > 0 && (wanted.size === 0 || isWanted(name)));
    const histograms = chosen.map(({ name, calls, times }) => {
      const steps = times.steps().map(({ us, calls }) => [us, calls] as const);
      return [name, { calls, histogram_usec: new Map(steps) }] as const;
    });
    reply(out, new Map(histograms));
  },
} satisfies Partial<Record<SubcommandName<'latency'>, Handler>>;

export const memoryHandlers = {
  'memory|doctor'(session) {
    const { store } = session.node;
    const live = store.usedBytes === 0 ? 1 : store.liveBytes / store.usedBytes;
    session.out.verbatim(
      'txt',
      `${percent(store.usedBytes / store.maxBytes)} of maxmemory is used; keys and values are ${percent(live)} of that.\n`,
    );
  },

  'memory|purge'(session) {
    session.node.memoryReturn.purge();
    session.out.ok();
  },

  'memory|malloc-stats': (session) =>
    session.out.verbatim('txt', 'Stats not supported for the current allocator'),

  'memory|stats'(session) {
    const { out, node } = session;
    const stats = memoryStats(node);
    const all = Array.from({ length: DATABASE_COUNT }, (_, db) => db);
    const databases = all.filter((db) => node.store.count(db) > 0);
    out.map(stats.length + databases.length);
    for (const [name, value] of stats) {
      out.bulkText(name);
      // Must be doubles, even for whole numbers.
      if (/\.(percentage|ratio)$|^fragmentation$/.test(name)) out.double(value);
      else out.integer(value);
    }
    for (const db of databases) {
      out.bulkText(`db.${db}`);
      reply(out, {
        'overhead.hashtable.main': PLACE_BYTES * node.store.count(db),
        'overhead.hashtable.expires': PLACE_BYTES * node.store.expiringCount(db),
      });
    }
  },
} satisfies Partial<Record<SubcommandName<'memory'>, Handler>>;

/** Each key takes this in the index, and again in the list of keys that expire. */
const PLACE_BYTES = 4;

/** The names of Redis 7.0. */
function memoryStats(node: CommandNode): readonly (readonly [name: string, value: number])[] {
  const { store, tracking, limits, stats } = node;
  const used = store.usedBytes;
  const live = store.liveBytes;
  const peak = Math.max(stats.peakMemoryBytes, used);
  const rss = residentBytes();
  const keys = node.keyCount;
  const share = (part: number, whole: number): number => (whole === 0 ? 0 : part / whole);
  return [
    ['peak.allocated', peak],
    ['total.allocated', used],
    ['startup.allocated', 0],
    ['replication.backlog', node.shardStore?.backlog.bytes ?? 0],
    ['clients.slaves', 0],
    ['clients.normal', limits.clientsBytes],
    ['cluster.links', 0],
    ['aof.buffer', 0],
    ['lua.caches', 0],
    ['functions.caches', 0],
    ['tracking.table', tracking.usedBytes],
    ['overhead.total', used - live],
    ['keys.count', keys],
    ['keys.bytes-per-key', Math.round(share(used, keys))],
    ['dataset.bytes', live],
    ['dataset.percentage', 100 * share(live, used)],
    ['peak.percentage', 100 * share(used, peak)],
    // The store is its own allocator.
    ['allocator.allocated', used],
    ['allocator.active', used],
    ['allocator.resident', store.residentBytes],
    ['allocator-fragmentation.ratio', 1],
    ['allocator-fragmentation.bytes', 0],
    ['allocator-rss.ratio', share(store.residentBytes, used)],
    ['allocator-rss.bytes', store.residentBytes - used],
    ['rss-overhead.ratio', share(rss, used)],
    ['rss-overhead.bytes', rss - used],
    ['fragmentation', share(rss, used)],
    ['fragmentation.bytes', rss - used],
  ];
}

function diagnose(session: CommandSession): string {
  const { latency } = session.node;
  if (latency.thresholdMs === 0) {
    return 'Latency monitoring is disabled. Use "CONFIG SET latency-monitor-threshold <milliseconds>" to enable it.\n';
  }
  const events = latency.events();
  if (events.length === 0) return `No event took ${latency.thresholdMs} ms or longer.\n`;
  return events
    .map(({ event, latest, maxMs }) => `${event}: at most ${maxMs} ms, most recently ${latest.ms} ms.\n`)
    .join('');
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}

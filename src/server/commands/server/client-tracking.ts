import type { Request, SubcommandName } from '../../../resp/index.js';
import { MAX_KEY_BYTES } from '../../../store/index.js';
import { redirectOf } from '../../connection/client-line.js';
import { reply } from '../../connection/reply.js';
import type { TrackingOptions, TrackingState } from '../../connection/session.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors, fail } from '../errors.js';

/** Every changed key is compared with each prefix. */
const MAX_PREFIXES = 4096;
const MAX_PREFIXES_BYTES = 1024 * 1024;
const LONG_PREFIX = `ERR PREFIX is longer than ${MAX_KEY_BYTES} bytes, which is the longest key there can be`;
const MANY_PREFIXES = `ERR A client can have at most ${MAX_PREFIXES} prefixes, together at most ${MAX_PREFIXES_BYTES} bytes long`;
const NOT_TRACKING =
  'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled';
const SWITCHES_BROADCAST =
  "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.";
const SWITCHES_OPT =
  "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.";

export const clientTrackingHandlers = {
  'client|tracking'(session, request) {
    const wanted = readOptions(session, request);
    if (wanted === undefined) return;
    if (request.is(2, 'ON')) {
      const problem = problemWith(session, wanted);
      if (problem !== undefined) return session.out.error(problem);
      session.node.tracking.enable(session, wanted, wanted.prefixes);
    } else if (request.is(2, 'OFF')) {
      session.node.tracking.forget(session);
    } else return session.out.error(errors.syntax);
    session.out.ok();
  },

  'client|caching'(session, request) {
    const { tracking, out } = session;
    if (tracking === undefined) return out.error(NOT_TRACKING);
    const caching = cachingIn(request);
    if (caching === undefined) return out.error(errors.syntax);
    const [mode, isInMode] = caching === 'no' ? ['OPTOUT', tracking.optOut] : ['OPTIN', tracking.optIn];
    if (!isInMode)
      return out.error(
        `ERR CLIENT CACHING ${caching.toUpperCase()} is only valid when tracking is enabled in ${mode} mode.`,
      );
    tracking.caching = caching;
    out.ok();
  },

  'client|getredir': (session) => session.out.integer(redirectOf(session)),

  'client|trackinginfo'(session) {
    const { tracking, out } = session;
    reply(out, {
      flags: new Set(infoFlags(tracking)),
      redirect: redirectOf(session),
      prefixes: [...(tracking?.prefixes ?? [])].sort(),
    });
  },
} satisfies Partial<Record<SubcommandName<'client'>, Handler>>;

type Wanted = TrackingOptions & { readonly prefixes: readonly string[] };

function readOptions(session: CommandSession, request: Request): Wanted | undefined {
  const wanted = {
    broadcast: false,
    optIn: false,
    optOut: false,
    noLoop: false,
    redirect: 0,
    prefixes: [] as string[],
  };
  for (let i = 3; i < request.count; i++) {
    const hasValue = i + 1 < request.count;
    if (request.is(i, 'REDIRECT') && hasValue) {
      if (wanted.redirect !== 0)
        return fail(session, 'ERR A client can only redirect to a single other client');
      const id = request.bigInteger(++i);
      if (id === undefined) return fail(session, errors.notInteger);
      wanted.redirect = Number(id);
      // It may also disappear later.
      if (session.node.sessions.find(wanted.redirect) === undefined)
        return fail(session, 'ERR The client ID you want redirect to does not exist');
    } else if (request.is(i, 'BCAST')) wanted.broadcast = true;
    else if (request.is(i, 'OPTIN')) wanted.optIn = true;
    else if (request.is(i, 'OPTOUT')) wanted.optOut = true;
    else if (request.is(i, 'NOLOOP')) wanted.noLoop = true;
    else if (request.is(i, 'PREFIX') && hasValue) {
      if (request.lengths[++i] > MAX_KEY_BYTES) return fail(session, LONG_PREFIX);
      wanted.prefixes.push(request.text(i));
    } else return fail(session, errors.syntax);
  }
  return wanted;
}

/** Returns the error reply for the first problem, if there is one. The checks are in the same order as in Redis. */
function problemWith(session: CommandSession, wanted: Wanted): string | undefined {
  const current = session.tracking;
  if (!wanted.broadcast && wanted.prefixes.length > 0)
    return 'ERR PREFIX option requires BCAST mode to be enabled';
  if (current !== undefined && current.broadcast !== wanted.broadcast) return SWITCHES_BROADCAST;
  if (wanted.broadcast && (wanted.optIn || wanted.optOut))
    return 'ERR OPTIN and OPTOUT are not compatible with BCAST';
  if (wanted.optIn && wanted.optOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((wanted.optIn && current?.optOut === true) || (wanted.optOut && current?.optIn === true))
    return SWITCHES_OPT;
  return wanted.broadcast ? prefixProblem(wanted.prefixes, current?.prefixes ?? new Set()) : undefined;
}

function prefixProblem(prefixes: readonly string[], existing: ReadonlySet<string>): string | undefined {
  const all = [...existing, ...prefixes];
  const bytes = all.reduce((sum, prefix) => sum + prefix.length, 0);
  if (all.length > MAX_PREFIXES || bytes > MAX_PREFIXES_BYTES) return MANY_PREFIXES;
  const overlapping = overlappingOf(all);
  const at = prefixes.findIndex((prefix) => overlapping.has(prefix));
  if (at < 0) return undefined;
  const prefix = prefixes[at];
  const overlaps = (other: string): boolean => prefix.startsWith(other) || other.startsWith(prefix);
  const old = [...existing].sort().find(overlaps);
  if (old !== undefined) return collisionText(prefix, 'an existing', old);
  return collisionText(prefix, 'another provided', prefixes.slice(at + 1).find(overlaps) ?? prefix);
}

/**
 * Texts that start with another one, and those others: a client with both would be told twice. When sorted, a text is
 * followed by those that start with it.
 */
function overlappingOf(texts: readonly string[]): ReadonlySet<string> {
  const found = new Set<string>();
  /** The current text starts with these; the longest is last. */
  const starts: string[] = [];
  for (const text of [...texts].sort()) {
    let longest = starts.at(-1);
    while (longest !== undefined && !text.startsWith(longest)) {
      starts.pop();
      longest = starts.at(-1);
    }
    if (longest !== undefined) found.add(text).add(longest);
    starts.push(text);
  }
  return found;
}

function collisionText(prefix: string, which: string, other: string): string {
  return `ERR Prefix '${prefix}' overlaps with ${which} prefix '${other}'. Prefixes for a single client must not overlap.`;
}

function cachingIn(request: Request): TrackingState['caching'] {
  if (request.is(2, 'YES')) return 'yes';
  if (request.is(2, 'NOLEASE')) return 'nolease';
  return request.is(2, 'NO') ? 'no' : undefined;
}

function infoFlags(tracking: TrackingState | undefined): string[] {
  if (tracking === undefined) return ['off'];
  const flags = ['on'];
  if (tracking.broadcast) flags.push('bcast');
  if (tracking.optIn) flags.push('optin', ...(tracking.caching ? ['caching-yes'] : []));
  if (tracking.optOut) flags.push('optout', ...(tracking.caching ? ['caching-no'] : []));
  if (tracking.noLoop) flags.push('noloop');
  if (tracking.brokenRedirect) flags.push('broken_redirect');
  return flags;
}

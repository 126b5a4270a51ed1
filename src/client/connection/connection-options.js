/** The options of a `Connection`, with their defaults and their validation. */
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import { addressText } from '../../base/index.js';
import { replyLimits } from '../../resp/index.js';
import { shown } from '../call-options.js';
import { ClientOptionsError } from '../errors.js';
import { createRandom } from '../random.js';
import { hostTime } from '../time.js';
const MIB = 1024 * 1024;
/** The longest delay that a Node.js timer supports. */
const MAX_TIME_MS = 2_147_483_647;
const MIN_TIME_MS = 1;
export const connectionDefaults = Object.freeze({
    host: '127.0.0.1',
    port: 6379,
    username: 'default',
    password: undefined,
    endpoint: undefined,
    announcement: undefined,
    database: 0,
    tls: false,
    clientName: undefined,
    setup: Object.freeze([]),
    optionalSetup: Object.freeze([]),
    question: undefined,
    predecessor: undefined,
    deadlineMs: 200,
    connectDeadlineMs: 2_000,
    maxSilenceMs: 1_000,
    maxPendingCalls: 65_536,
    maxPendingBytes: 64 * MIB,
    firstRetryMs: 50,
    maxRetryMs: 2_000,
    refusedRetryMs: 30_000,
    replyLimits,
    onPush: () => { },
    onReached: () => { },
    onEvent: () => { },
    time: hostTime,
    random: undefined,
});
const ranges = {
    port: [1, 65_535],
    database: [0, 2 ** 31 - 1],
    deadlineMs: [MIN_TIME_MS, MAX_TIME_MS],
    connectDeadlineMs: [MIN_TIME_MS, MAX_TIME_MS],
    maxSilenceMs: [MIN_TIME_MS, MAX_TIME_MS],
    maxPendingCalls: [1, 2 ** 24],
    maxPendingBytes: [1024, 2 ** 30],
    firstRetryMs: [MIN_TIME_MS, MAX_TIME_MS],
    maxRetryMs: [MIN_TIME_MS, MAX_TIME_MS],
    refusedRetryMs: [MIN_TIME_MS, MAX_TIME_MS],
};
/**
 * Validates the options and applies their defaults.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export function resolveConnectionOptions(options = {}) {
    const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
    const all = { ...connectionDefaults, ...given };
    const problems = [
        ...unknownNames(given),
        ...numberProblems(all),
        ...stringProblems(all),
        ...setupProblems('setup', all.setup),
        ...setupProblems('optionalSetup', all.optionalSetup),
    ];
    const tls = resolveTls(all, problems);
    if (problems.length > 0)
        throw new ClientOptionsError(problems);
    const random = all.random ?? createRandom();
    return Object.freeze({
        ...all,
        tls,
        random,
        address: all.endpoint?.name ?? formatAddress(all.host, all.port),
    });
}
/** Returns a copy of the options with the address replaced by the one that the endpoint found. */
export function optionsAt(options, { host, port }) {
    return { ...options, host, port, address: `${formatAddress(host, port)} (${options.address})` };
}
/** Formats an address for messages, such as "10.0.0.1:6379", "[::1]:6379" or "/run/redis.sock". */
export function formatAddress(host, port) {
    return isSocketPath(host) ? host : addressText(host, port);
}
export function isSocketPath(host) {
    return host.startsWith('/');
}
function unknownNames(given) {
    const known = Object.keys(connectionDefaults);
    return Object.keys(given)
        .filter((name) => !known.includes(name))
        .map((name) => `${name} is not a connection option. The options are ${known.join(', ')}.`);
}
function numberProblems(options) {
    const problems = [];
    for (const [name, [min, max]] of Object.entries(ranges)) {
        const value = options[name];
        if (Number.isInteger(value) && value >= min && value <= max)
            continue;
        problems.push(`${name} must be an integer from ${min} to ${max}, but is ${shown(value)}.`);
    }
    if (options.maxRetryMs < options.firstRetryMs) {
        problems.push(`maxRetryMs must be at least firstRetryMs (${options.firstRetryMs}), but is ${options.maxRetryMs}.`);
    }
    return problems;
}
function stringProblems(options) {
    const problems = [];
    const { host, username, password, clientName } = options;
    if (typeof host !== 'string' || !/^([^\s/@]+|\/[^\0]+)$/.test(host))
        problems.push(`host must be a host name or an IP address such as '10.0.0.1', but is ${shown(host)}.`);
    else if (host.includes(':') && isIP(host) === 0 && !isSocketPath(host))
        problems.push(`host must not include a port, but is ${shown(host)}. Pass the port in the port option.`);
    if (typeof username !== 'string')
        problems.push(`username must be a string, but is of type ${typeof username}.`);
    if (password !== undefined && typeof password !== 'string' && typeof password !== 'function')
        problems.push(`password must be a string or a function, but is of type ${typeof password}.`);
    if (username !== connectionDefaults.username && password === undefined)
        problems.push(`username is '${String(username)}', but there is no password. Pass both or neither.`);
    if (clientName !== undefined && !/^[!-~]+$/.test(clientName))
        problems.push(`clientName must be printable ASCII without spaces, but is ${shown(clientName)}.`);
    return problems;
}
function setupProblems(name, setup) {
    const isList = Array.isArray(setup) && setup.every((args) => Array.isArray(args) && args.length > 0);
    return isList ? [] : [`${name} must be an array of commands, such as [['CLIENT', 'TRACKING', 'ON']].`];
}
function resolveTls({ tls }, problems) {
    if (tls === false)
        return undefined;
    if (tls !== true && (typeof tls !== 'object' || tls === null)) {
        problems.push(`tls must be a boolean or an object with options for tls.connect, but is ${String(tls)}.`);
        return undefined;
    }
    const given = tls === true ? {} : tls;
    try {
        // Creating the context here validates the certificate and the key, and lets every reconnection reuse it.
        return { ...given, secureContext: createSecureContext(given) };
    }
    catch (error) {
        problems.push(`tls is invalid (${error.message}). Check ca, cert, key and passphrase.`);
        return undefined;
    }
}
//# sourceMappingURL=connection-options.js.map
/** The `natMap` option, which translates the addresses that servers announce into addresses that the client can reach. */
import { isIPv6, SocketAddress } from 'node:net';
import { addressText, splitAddress } from '../../base/index.js';
import { ClientError } from '../errors/errors.js';
import type { ServerPlace } from './endpoint.js';

type NatTarget = string | { readonly host: string; readonly port: number | string };

/**
 * Maps the addresses that a cluster or a Sentinel announces to the addresses at which this process can reach those
 * servers. A target is `'HOST:PORT'` or `{ host, port }`. A function is called before each attempt to connect, and
 * returns `undefined` or `null` to use the announced address.
 *
 * @example
 * const natMap = { '10.0.1.5:6379': 'gateway.example.com:30001', '10.0.1.6:6379': 'gateway.example.com:30002' };
 * createCache({ url: 'redis://gateway.example.com:30001', connection: { natMap } });
 */
export type NatMap =
  | Readonly<Record<string, NatTarget>>
  | ReadonlyMap<string, NatTarget>
  | ((address: string) => NatTarget | null | undefined);

/**
 * A validated `NatMap`. It returns undefined for an address that is not mapped, and throws a ClientError if the
 * application's function fails.
 */
export type TranslateAddress = (announced: ServerPlace) => ServerPlace | undefined;

const TARGET_FORMS = "'HOST:PORT' or { host, port }, with a port from 1 to 65535";

/** Adds a description of each mistake to `problems`. */
export function resolveNatMap(natMap: NatMap | undefined, problems: string[]): TranslateAddress | undefined {
  if (natMap === undefined) return undefined;
  if (typeof natMap === 'function') return (announced) => callNatMap(natMap, announced);
  if (typeof natMap !== 'object' || natMap === null || Array.isArray(natMap)) {
    problems.push(
      `connection.natMap must be a function or an object such as { '10.0.0.1:6379': 'localhost:7001' }, but is ${described(natMap)}.`,
    );
    return undefined;
  }
  const targets = new Map<string, ServerPlace>();
  for (const [key, value] of Symbol.iterator in natMap ? natMap : Object.entries(natMap)) {
    const [announced, target] = [parsePlace(key), parsePlace(value)];
    if (announced === undefined)
      problems.push(
        `The keys of connection.natMap must have the form 'HOST:PORT', but one is ${described(key)}.`,
      );
    else if (target === undefined)
      problems.push(`connection.natMap['${key}'] must be ${TARGET_FORMS}, but is ${described(value)}.`);
    else targets.set(canonical(announced), target);
  }
  return (announced) => targets.get(canonical(announced));
}

function callNatMap(
  natMap: (address: string) => unknown,
  { host, port }: ServerPlace,
): ServerPlace | undefined {
  // As in ioredis, an IPv6 address has no brackets here.
  const address = `${host}:${port}`;
  let result: unknown;
  try {
    result = natMap(address);
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : described(cause);
    throw new ClientError('CONNECT_FAILED', `connection.natMap threw an error for ${address}: ${why}`, {
      cause,
    });
  }
  if (!result) return undefined;
  const target = parsePlace(result);
  if (target !== undefined) return target;
  // The rejection of an async function would otherwise terminate the process.
  Promise.resolve(result).catch(() => {});
  const message = `connection.natMap must return ${TARGET_FORMS}, but returned ${described(result)} for ${address}.`;
  throw new ClientError('CONNECT_FAILED', message);
}

/** Parses `{ host, port }` or `'HOST:PORT'`. An IPv6 address may be written with or without brackets. */
function parsePlace(given: unknown): ServerPlace | undefined {
  const { host, port } = Object(given);
  const text = typeof host === 'string' ? `${host}:${port}` : given;
  if (typeof text !== 'string' || text.includes('/')) return undefined;
  const colon = text.lastIndexOf(':');
  const before = text.slice(0, colon);
  return splitAddress(isIPv6(before) ? `[${before}]${text.slice(colon)}` : text);
}

/** Returns the same string for all spellings of an address. */
function canonical({ host, port }: ServerPlace): string {
  const name = isIPv6(host) ? new SocketAddress({ address: host, family: 'ipv6' }).address : host;
  return addressText(name.toLowerCase(), port);
}

/** Describes an invalid value without showing a password, which a URL or an object with options may contain. */
function described(given: unknown): string {
  if (typeof given === 'string') return /[@/]/.test(given) ? 'a URL' : `'${given}'`;
  if (typeof given !== 'object' || given === null)
    return typeof given === 'function' ? 'a function' : String(given);
  if (Array.isArray(given)) return 'an array';
  if ('then' in given) return 'a promise';
  const { host, port } = given as Partial<ServerPlace>;
  return `{ host: ${described(host)}, port: ${described(port)} }`;
}

/** Connects ioredis to the server in CACHE_URL, for the plain side of the comparisons. */
import { Cluster, Redis } from 'ioredis';

/** @typedef {Redis | Cluster} PlainClient */

const CACHE_URL =
  /^(?:redis|valkey)(s?)(?:\+(sentinel|unix))?:\/\/(?:([^:@/]*)(?::([^@/]*))?@)?([^/?]*)([^?]*)\??(.*)$/;

/**
 * @param {string} url If there are several independent servers, this is the first of them.
 * @param {readonly string[] | undefined} clusterNodes the nodes as HOST:PORT, if the server is part of a cluster
 * @param {number} commandTimeout in milliseconds
 * @returns {PlainClient}
 */
export function connectPlain(url, clusterNodes, commandTimeout) {
  const options = { ...plainOptions(url), commandTimeout };
  const { username, password, tls } = options;
  const client =
    clusterNodes === undefined
      ? new Redis(options)
      : new Cluster(
          clusterNodes.map((node) => addressOf(node, 6379)),
          { redisOptions: { username, password, commandTimeout, ...(tls && { tls }) } },
        );
  // The commands report their own failures, and ioredis would print every event that has no listener.
  client.on('error', () => {});
  return client;
}

/** Converts a URL into options, because ioredis does not know all the schemes that Nuthatch accepts. @param {string} url */
export function plainOptions(url) {
  const [, secure, kind, user = '', password = '', hosts = '', path = '', query] = CACHE_URL.exec(url) ?? [];
  const common = {
    username: decodeURIComponent(user),
    password: decodeURIComponent(password),
    ...(secure && { tls: {} }),
  };
  const [, first = '', second = ''] = path.split('/');
  const parameters = new URLSearchParams(query);
  const db = parameters.get('db');
  if (kind === 'unix') return { ...common, path: decodeURIComponent(path), db: Number(db) };
  if (kind !== 'sentinel') return { ...common, ...addressOf(hosts, 6379), db: Number(db ?? first) };
  return {
    ...common,
    sentinels: hosts.split(',').map((host) => addressOf(host, 26379)),
    sentinelUsername: parameters.get('sentinel_username') ?? '',
    sentinelPassword: parameters.get('sentinel_password') ?? '',
    name: first,
    db: Number(db ?? second),
    ...(secure && { enableTLSForSentinelMode: true, sentinelTLS: {} }),
  };
}

/** @param {string} text HOST or HOST:PORT @param {number} usualPort */
function addressOf(text, usualPort) {
  const [, host = '', port = usualPort] = /^\[?(.*?)\]?(?::(\d+))?$/.exec(text) ?? [];
  return { host, port: Number(port) };
}

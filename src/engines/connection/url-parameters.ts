/**
 * Reads the query parameters that other Redis clients put in their URLs. There are three kinds:
 *
 * - Parameters such as `db`, `username` and `password` mean the same as the corresponding part of the URL.
 * - Parameters such as `ssl_cert_reqs=none` and `skip_verify=true` are converted to TLS options.
 * - Parameters such as `socket_timeout` and `pool_size` only tune other clients, and are ignored.
 *
 * Any other parameter is an error. The error message can safely quote the parameter, because the caller has already
 * checked that the query string is not part of a password.
 */
import type { ServerAddress, TlsOptions } from './connection-options.js';

type Read = (value: string, address: ServerAddress, problems: string[]) => void;

const database: Read = (value, address, problems) => {
  const number = /^\d{1,9}$/.test(value) ? Number(value) : undefined;
  if (number === undefined)
    problems.push(`The database in the URL must be a number, as in ?db=0, but is '${value}'.`);
  else if (address.database !== undefined && address.database !== number)
    problems.push(`The URL selects two databases, ${address.database} and ${number}. Remove one of them.`);
  else address.database = number;
};

const username: Read = (value, address) => {
  address.username ??= value;
};

const password: Read = (value, address) => {
  address.password ??= value;
};

const protocol: Read = (value, _address, problems) => {
  if (!/^(resp)?3$/i.test(value))
    problems.push(
      `The URL asks for protocol '${value}', but this client supports only RESP3. Remove the parameter.`,
    );
};

const tls: Read = (value, address, problems) => {
  if (/^(true|1|yes)$/i.test(value)) address.tls ??= true;
  else if (!/^(false|0|no)$/i.test(value) || address.tls !== undefined)
    problems.push(
      `The URL sets its TLS parameter to '${value}', which is invalid or contradicts the rest of the URL. Remove the parameter, and use rediss:// for TLS or redis:// otherwise.`,
    );
};

/**
 * Creates the handler for a TLS-related query parameter. The handler applies the options in `how` if TLS is enabled and
 * the parameter's value matches the pattern `values`.
 */
function tlsOptionsIf(values: RegExp, how: TlsOptions): Read {
  return (value, address) => {
    if (address.tls === undefined || address.tls === false || !values.test(value)) return;
    address.tls = { ...(address.tls === true ? {} : address.tls), ...how };
  };
}

const unchecked: TlsOptions = { rejectUnauthorized: false };
const anyName: TlsOptions = { checkServerIdentity: () => undefined };

const parameters = new Map<string, Read>([
  ['db', database],
  ['database', database],
  ['virtual_host', database],
  ['user', username],
  ['username', username],
  ['pass', password],
  ['password', password],
  ['protocol', protocol],
  ['ssl', tls],
  ['tls', tls],
  ['ssl_cert_reqs', tlsOptionsIf(/^(cert_)?none$/i, unchecked)],
  ['skip_verify', tlsOptionsIf(/^(true|1)$/i, unchecked)],
  ['verifyPeer', tlsOptionsIf(/^none$/i, unchecked)],
  ['ssl_check_hostname', tlsOptionsIf(/^(false|0|no)$/i, anyName)],
]);

/** These parameters configure the timeouts, pools and retries of other clients, and are ignored. */
const ignoredParameters: ReadonlySet<string> = new Set(
  `allowUsernameInURI commandTimeout connectTimeout connection_limit conn_max_idle_time conn_max_lifetime decode_responses dial_timeout
  enableOfflineQueue enableReadyCheck encoding family health_check_interval idle_timeout keepAlive lazyConnect max_active_conns
  max_connections max_idle_conns max_retries max_retry_backoff maxRetriesPerRequest min_idle_conns min_retry_backoff noDelay persistent
  pool_fifo pool_size pool_timeout read_timeout read_write_timeout retry_on_error retry_on_timeout socket_connect_timeout socket_keepalive
  socket_timeout timeout write_timeout`.split(/\s+/),
);

const alternatives: Readonly<Record<string, string>> = {
  keyPrefix: 'Use the option `prefix` instead.',
  clientName: 'Use the option `connection.clientName` instead.',
  client_name: 'Use the option `connection.clientName` instead.',
  ssl_ca_certs: 'Pass the contents of that file as `connection.tls.ca` instead.',
  ssl_certfile: 'Pass the contents of that file as `connection.tls.cert` instead.',
  ssl_keyfile: 'Pass the contents of that file as `connection.tls.key` instead.',
};

export function readParameters(
  search: string,
  hash: string,
  address: ServerAddress,
  problems: string[],
): void {
  const given = [...new URLSearchParams(search)];
  // Read `ssl` and `tls` first, because other parameters depend on whether TLS is enabled.
  const isFirst = ([name]: [string, string]): boolean => name === 'ssl' || name === 'tls';
  for (const [name, value] of [...given.filter(isFirst), ...given.filter((one) => !isFirst(one))]) {
    const read = parameters.get(name);
    if (read !== undefined) read(value, address, problems);
    else if (!ignoredParameters.has(name)) {
      const remedy = Object.hasOwn(alternatives, name)
        ? alternatives[name]
        : 'Remove it, or use the corresponding option instead.';
      problems.push(`The URL parameter '${name}' is not supported. ${remedy}`);
    }
  }
  if (hash === '#insecure') tlsOptionsIf(/^$/, unchecked)('', address, problems);
  else if (hash !== '') problems.push(`The URL fragment '${hash}' is not supported. Remove it.`);
}

import type { HostPort } from '../../base/index.js';

export interface ListenFlags {
  /** The flags that set the address and the port begin with this. The default is `--`. */
  readonly prefix?: string;
  /** True if `--free-port` may be suggested. It may not for a cluster node, which needs a fixed port. */
  readonly allowsFreePort: boolean;
}

/** Explains why a server cannot listen and what to do about it. Returns undefined if `error` is not about listening. */
export function listenProblem(
  error: unknown,
  { host, port }: HostPort,
  { prefix = '--', allowsFreePort }: ListenFlags,
): string | undefined {
  switch ((error as NodeJS.ErrnoException).code) {
    case 'EADDRINUSE':
      return (
        `${portInUse(host, port)}\n` +
        `Choose another port with ${prefix}port${allowsFreePort ? ', or add --free-port to use any free one' : ''}.`
      );
    case 'EACCES':
      return portForbidden(host, port, `${prefix}port`);
    case 'EADDRNOTAVAIL':
      return `${host} is not an address of this machine. Run \`ip -brief address\` to list the addresses, and pass one of them with ${prefix}host.`;
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `The host name ${host} could not be resolved. Pass an IP address, such as 127.0.0.1, with ${prefix}host.`;
    default:
      return undefined;
  }
}

/** Returns undefined unless the node has failed to listen because of the number of its HTTP port. */
export function httpListenProblem(error: unknown, host: string): string | undefined {
  const { option, code, port } = error as { option?: string; code?: string; port: number };
  if (option !== 'httpPort') return undefined;
  if (code === 'EADDRINUSE') return `${portInUse(host, port)}\nChoose another port with --http-port.`;
  return code === 'EACCES' ? portForbidden(host, port, '--http-port') : undefined;
}

function portForbidden(host: string, port: number, flag: string): string {
  return `This user is not allowed to listen on port ${port} on ${host}. Use ${flag} to choose a port of 1024 or higher.`;
}

export function portInUse(host: string, port: number): string {
  return `Port ${port} on ${host} is already in use. Run \`ss -tanp 'sport = :${port}'\` to see which program uses it.`;
}

/**
 * Explains why a node cannot listen and what to do about it. Returns undefined if `error` is not about listening.
 *
 * @param isOfCluster If true, `--free-port` is not suggested, because a cluster node needs a fixed port.
 */
export function listenProblem(
  error: unknown,
  host: string,
  port: number,
  isOfCluster = false,
): string | undefined {
  switch ((error as NodeJS.ErrnoException).code) {
    case 'EADDRINUSE':
      return (
        `${portInUse(host, port)}\n` +
        `Choose another port with --port${isOfCluster ? '' : ', or add --free-port to use any free one'}.`
      );
    case 'EACCES':
      return `This user is not allowed to listen on port ${port} on ${host}. Use --port to choose a port of 1024 or higher.`;
    case 'EADDRNOTAVAIL':
      return `${host} is not an address of this machine. Run \`ip -brief address\` to list the addresses, and pass one of them with --host.`;
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `The host name ${host} could not be resolved. Pass an IP address, such as 127.0.0.1, with --host.`;
    default:
      return undefined;
  }
}

export function portInUse(host: string, port: number): string {
  return `Port ${port} on ${host} is already in use. Run \`ss -tanp 'sport = :${port}'\` to see which program uses it.`;
}

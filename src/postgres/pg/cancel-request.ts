/**
 * Asks PostgreSQL to cancel the query of a connection. It would otherwise notice a closed connection only when it has a result to send.
 * The request goes to the address that the connection has reached, because a name or a list of hosts may lead to another server by now.
 * It is not encrypted, so its key is revealed, and the connection must not be used again.
 */
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import type { Client } from 'pg';
import { hostTime } from '../../engines/index.js';
import { internalsOf } from './pg-internals.js';

const CANCEL_REQUEST_CODE = 80_877_102;
const MAX_WAIT_MS = 1_000;

/** Call this after the login. The returned function calls `onDone` when the server has taken the request, or has failed to. */
export function cancellerOf(client: Client): (onDone: () => void) => void {
  const { connection, processID, secretKey } = internalsOf(client);
  const { remoteAddress = client.host, remotePort = client.port } = connection.stream as Socket;
  const address: NetConnectOpts = client.host.startsWith('/')
    ? { path: `${client.host}/.s.PGSQL.${client.port}` }
    : { host: remoteAddress, port: remotePort };
  return (onDone) => {
    const request = Buffer.alloc(16);
    for (const [at, field] of [request.length, CANCEL_REQUEST_CODE, processID, secretKey].entries())
      request.writeInt32BE(field ?? 0, 4 * at);
    const socket = connect(address).unref();
    hostTime.later(() => socket.destroy(), MAX_WAIT_MS, false);
    socket.on('error', () => {}).on('close', onDone);
    socket.resume().write(request);
  };
}

/**
 * Answers the liveness probe of a container. A failed probe restarts all nodes, so the supervisor answers it itself,
 * and fails it only if it cannot replace a node. If the supervisor hangs, there is no answer.
 *
 * Every request gets the same reply, whatever its path, and then the connection is closed. Nothing is parsed, so a
 * stranger cannot keep the supervisor busy with one connection.
 */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';

/** A further connection closes the oldest one, so that idle connections cannot make the probe fail. */
const MAX_CONNECTIONS = 16;
const TIMEOUT_MS = 10_000;

/** Rejects with the system's error. The server does not keep the process alive. */
export async function serveLiveness(
  host: string,
  port: number,
  stuckNodes: () => readonly string[],
): Promise<Server> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    const [oldest] = sockets;
    if (sockets.size >= MAX_CONNECTIONS && sockets.delete(oldest)) oldest.destroy();
    sockets.add(socket);
    socket.on('error', () => {}).on('close', () => sockets.delete(socket));
    socket.unref().setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.once('data', () => socket.pause().end(reply(stuckNodes())));
  });
  await once(server.listen({ host, port }), 'listening');
  return server.on('error', () => {}).unref();
}

function reply(stuck: readonly string[]): string {
  const [status, body] =
    stuck.length === 0
      ? ['200 OK', 'ok\n']
      : ['503 Service Unavailable', `The supervisor cannot replace ${stuck.join(' and ')}.\n`];
  const headers = `content-type: text/plain\r\ncontent-length: ${body.length}\r\nconnection: close`;
  return `HTTP/1.1 ${status}\r\n${headers}\r\n\r\n${body}`;
}

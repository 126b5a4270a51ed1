/**
 * A proxy before Redis that refuses what ElastiCache Serverless is documented or reported to refuse, and what an access
 * list cannot express: scripts without keys, and TIME within scripts.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { decode, encodeRequest, FrameScanner, plain } from './frames.js';

const NO_KEYS = "return redis.error_reply('ERR Lua scripts without any input keys are not supported')";

export interface ServerlessProxy {
  readonly port: number;
  stop(): void;
}

export async function startServerlessProxy(target: number): Promise<ServerlessProxy> {
  /** The hash of each changed script, by the hash of its original. */
  const hashes = new Map<string, string>();
  const rewrite = ([command, script, ...rest]: string[]): string[] | undefined => {
    if (!/^eval(sha)?$/i.test(command)) return undefined;
    if (rest[0] === '0') return ['EVAL', NO_KEYS, '0'];
    if (/sha$/i.test(command)) return [command, hashes.get(script) ?? script, ...rest];
    // Redis does not allow SAVE in scripts, and refuses it with the error that the service gives for TIME.
    const changed = script.replace(/(call\(['"])TIME/gi, '$1SAVE');
    hashes.set(sha1(script), sha1(changed));
    return [command, changed, ...rest];
  };
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const redis = connect({ port: target, host: '127.0.0.1', noDelay: true });
    const scanner = new FrameScanner();
    for (const socket of [client, redis]) {
      sockets.add(socket);
      socket.on('error', () => {});
      socket.on('close', () => {
        sockets.delete(socket);
        (socket === client ? redis : client).destroy();
      });
    }
    redis.pipe(client);
    client.on('data', (chunk: Buffer) => {
      for (const frame of scanner.feed(chunk)) {
        const words = rewrite(plain(decode(frame)) as string[]);
        redis.write(words === undefined ? frame : encodeRequest(words));
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    stop() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function sha1(text: string): string {
  return createHash('sha1').update(text, 'latin1').digest('hex');
}

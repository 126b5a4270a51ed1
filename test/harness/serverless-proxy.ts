/**
 * Makes a Redis server behave like ElastiCache Serverless. A proxy refuses two things that the service is documented or
 * reported to refuse, and that an ACL cannot express: scripts without keys, and the TIME command within scripts.
 */
import { createHash } from 'node:crypto';
import { decode, encodeRequest, FrameScanner, plain } from './frames.js';
import { type Relay, TcpProxy } from './tcp-proxy.js';

const NO_KEYS = "return redis.error_reply('ERR Lua scripts without any input keys are not supported')";

export function startServerlessProxy(targetPort: number): Promise<TcpProxy> {
  /** Maps the hash of each original script to the hash of the rewritten script. */
  const hashes = new Map<string, string>();
  const rewrite = ([command, script, ...rest]: string[]): string[] | undefined => {
    if (!/^eval(sha)?$/i.test(command)) return undefined;
    if (rest[0] === '0') return ['EVAL', NO_KEYS, '0'];
    if (/sha$/i.test(command)) return [command, hashes.get(script) ?? script, ...rest];
    // Redis refuses SAVE in a script with the same error that the service returns for TIME.
    const changed = script.replace(/(call\(['"])TIME/gi, '$1SAVE');
    hashes.set(sha1(script), sha1(changed));
    return [command, changed, ...rest];
  };
  const relay: Relay = (_client, server) => {
    const scanner = new FrameScanner();
    return {
      onClientData(chunk) {
        for (const frame of scanner.feed(chunk)) {
          const words = rewrite(plain(decode(frame)) as string[]);
          server.write(words === undefined ? frame : encodeRequest(words));
        }
      },
    };
  };
  return TcpProxy.start(targetPort, { relay });
}

function sha1(text: string): string {
  return createHash('sha1').update(text, 'latin1').digest('hex');
}

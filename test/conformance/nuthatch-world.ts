/** Runs the conformance suite on a node in this process, behind a proxy, with a clock that the test advances. */

import { startNode } from '#layers/server';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import type { DriverServer } from '#src/engines/drivers/driver-connection.js';
import { ForwardingEngine } from '#src/engines/routing/engine-source.js';
import { ServerProbe } from '#src/engines/routing/server-probe.js';
import { PATIENT } from '../harness/patient-connection.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { DEADLINE_MS, type EngineWorld } from './world.js';

const MAX_MEMORY_BYTES = 128 * 2 ** 20;
const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** The engines know only the address, and have to discover what kind of server it is. */
export async function startNuthatchWorld(): Promise<EngineWorld> {
  let passedMs = 0;
  const clock = {
    wallMs: () => Date.now() + passedMs,
    monotonicMs: () => performance.now() + passedMs,
  };
  const node = await startNode({ port: 0, maxMemoryBytes: MAX_MEMORY_BYTES, clock, log: silent });
  const proxy = await TcpProxy.start(node.port);
  const server: DriverServer = { port: proxy.port, ...PATIENT, maxRetryMs: 50 };
  const other = new Connection({ port: node.port, deadlineMs: DEADLINE_MS });
  await other.ready();
  return {
    connect: (options, host) =>
      new ForwardingEngine(
        new ServerProbe(server, options, host, {
          createRedisDriver: (_server, _options, _host, found) => {
            throw new Error(`a node was taken for ${found.kind} ${found.version}`);
          },
        }),
      ),
    async pass(ms) {
      passedMs += ms;
    },
    plain: (...words) => other.call(words, { decode: utf8Text }),
    network: proxy,
    async stop() {
      other.close();
      await proxy.stop();
      await node.stop();
    },
  };
}

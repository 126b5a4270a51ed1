/**
 * The entry point of the agent's worker thread. Any unexpected error stops the thread, because an agent in an unknown
 * state must not grant anything.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../../../base/index.js';
import type { Outcome } from '../../../../cluster/index.js';
import { BusSecurity } from '../../../bus/bus-security.js';
import type { Log } from '../../../config/options.js';
import { SharedState } from '../shared-state.js';
import type {
  FromWorker,
  MessageHandlers,
  QuestionKind,
  Questions,
  ToWorker,
  WorkerData,
} from '../thread-messages.js';
import { AgentHost } from './agent-host.js';

assert(parentPort !== null, 'this runs in a worker thread');
const port = parentPort;
const { options, memory } = workerData as WorkerData;
const shared = new SharedState(memory);
const proposals = new Map<number, (outcome: Outcome) => void>();

function send(message: FromWorker): void {
  port.postMessage(message);
}

const logAt = (level: 'debug' | 'info' | 'warn' | 'error') => (message: string) =>
  send({ kind: 'log', level, message });
const log: Log = { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') };

AgentHost.start(options, shared, log, {
  topology: (topology, exitNotice) => send({ kind: 'topology', topology, exitNotice }),
  deadNodes: (failed, left) => send({ kind: 'deadNodes', failed, left }),
  silent: (node) => send({ kind: 'silent', node }),
  outcome: ({ id, outcome }) => {
    proposals.get(id)?.(outcome);
    proposals.delete(id);
  },
})
  .then(serve)
  .catch(({ message, code }: NodeJS.ErrnoException) => send({ kind: 'refused', message, code }));

function serve(host: AgentHost): void {
  const tick = (): void => {
    timer = setTimeout(tick, host.tick());
  };
  let timer = setTimeout(tick);
  const answer = (number: number, value: Questions[QuestionKind]['answer']): void =>
    send({ kind: 'answer', number, answer: value });
  const handlers: MessageHandlers<ToWorker> = {
    begin: ({ number, asked }) => answer(number, host.loop.begin(asked)),
    recover: ({ number, asked }) => answer(number, host.loop.recover(asked)),
    propose: ({ number, asked }) =>
      host.loop.propose(asked, (id) => proposals.set(id, (outcome) => answer(number, outcome))),
    release: ({ number }) => {
      host.loop.release();
      answer(number, undefined);
    },
    lookUp: async ({ number, asked }) => answer(number, await host.bus.lookUp(asked).catch(() => [])),
    status: ({ number }) => answer(number, host.status()),
    security: ({ settings }) => host.bus.setSecurity(new BusSecurity(settings)),
    close: async ({ number, asked }) => {
      clearTimeout(timer);
      await host.close(asked);
      for (const settle of proposals.values()) settle({ kind: 'unknown', why: 'this node shuts down' });
      answer(number, undefined);
      // Without a listener nothing keeps the thread alive. In Deno, this port has no `close` method.
      port.off('message', handle);
    },
  };
  const handle = (message: ToWorker): void => void handlers[message.kind](message as never);
  port.on('message', handle);
  send({ kind: 'started', self: host.self });
}

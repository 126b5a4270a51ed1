/**
 * The entry point of the agent's worker thread. Any unexpected error stops the thread, because an agent in an unknown
 * state must not grant anything.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../../../base/index.js';
import type { Outcome } from '../../../../cluster/index.js';
import { BusSecurity } from '../../../bus/bus-security.js';
import { PUBLICATIONS, REPLICATION } from '../../../bus/stream-kinds.js';
import type { Log } from '../../../config/options.js';
import { SendWindow } from '../send-window.js';
import { ownBuffer, SharedMessages } from '../shared-messages.js';
import { Received, SharedState } from '../shared-state.js';
import type {
  FromWorker,
  MessageHandlers,
  QuestionKind,
  Questions,
  ToWorker,
  WorkerData,
} from '../thread-messages.js';
import { AgentHost, TICK_MS } from './agent-host.js';

assert(parentPort !== null, 'this runs in a worker thread');
const port = parentPort;
const { options, memory, outgoingMemory, incomingMemory } = workerData as WorkerData;
const shared = new SharedState(memory);
const outgoing = new SharedMessages(outgoingMemory);
const incoming = new SharedMessages(incomingMemory);
const proposals = new Map<number, (outcome: Outcome) => void>();
const replicationWindow = new SendWindow(REPLICATION.windowBytes, shared, Received.REPLICATION_BY_MAIN);
const publicationWindow = new SendWindow(PUBLICATIONS.windowBytes, shared, Received.PUBLICATIONS_BY_MAIN);

function send(message: FromWorker, transferred: readonly ArrayBuffer[] = []): void {
  port.postMessage(message, transferred);
}

const logAt = (level: 'debug' | 'info' | 'warn' | 'error') => (message: string) =>
  send({ kind: 'log', level, message });
const log: Log = { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') };

AgentHost.start(options, shared, log, {
  topology: (topology, exitNotice) => send({ kind: 'topology', topology, exitNotice }),
  deadNodes: (failed, left) => send({ kind: 'deadNodes', failed, left }),
  replicationProgress: (from) => send({ kind: 'replicationProgress', from }),
  replicationSettled: (message) => outgoing.release(message),
  outcome: ({ id, outcome }) => {
    proposals.get(id)?.(outcome);
    proposals.delete(id);
  },
  replicationRoom: (length) => incoming.take(length),
  replication: (from, bytes) => {
    const { byteOffset: at, length } = bytes;
    const hasRoom = replicationWindow.trySend(length);
    if (!hasRoom) incoming.release(bytes);
    else if (incoming.has(bytes)) send({ kind: 'sharedReplication', from, at, length });
    else send({ kind: 'replication', from, bytes }, [ownBuffer(bytes)]);
    return hasRoom;
  },
  publications: (from, bytes) => {
    if (!publicationWindow.trySend(bytes.byteLength)) return false;
    send({ kind: 'publications', from, bytes }, [ownBuffer(bytes)]);
    return true;
  },
  publicationsDropped: (count) => send({ kind: 'publicationsDropped', count }),
})
  .then(serve)
  .catch(({ message, code }: NodeJS.ErrnoException) => send({ kind: 'refused', message, code }));

function serve(host: AgentHost): void {
  const timer = setInterval(() => host.tick(), TICK_MS);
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
    status: ({ number }) => answer(number, host.status()),
    security: ({ settings }) => host.bus.setSecurity(new BusSecurity(settings)),
    replication: ({ to, bytes }) => {
      shared.addReceived(Received.REPLICATION_BY_WORKER, bytes.byteLength);
      host.replication.send(to, bytes);
    },
    sharedReplication: ({ to, at, length }) =>
      handlers.replication({ kind: 'replication', to, bytes: outgoing.at(at, length) }),
    publications: ({ to, bytes }) => {
      shared.addReceived(Received.PUBLICATIONS_BY_WORKER, bytes.byteLength);
      host.sendPublications(to, bytes);
    },
    close: async ({ number, asked }) => {
      clearInterval(timer);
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

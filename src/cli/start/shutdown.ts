/**
 * Ends the process of a node.
 *
 *   SIGTERM, SIGINT, SHUTDOWN ─> a primary hands its shard over ─> clients are drained ─> the node leaves ─> code 0
 *          └─ a second signal: ends at once, code 128 + n           after stop-timeout: ends at once
 *
 * An uncaught error is logged and ends the process with ExitCode.DEFECT.
 */
import { constants } from 'node:os';
import { readableSeconds } from '../../base/index.js';
import { JoinError, type RunningNode } from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import type { Variables } from '../settings/variables.js';
import type { NodeLog } from './log.js';

/** `docker stop` kills after 10 s, and on a busy machine the last steps take a second. */
const STOP_MS = 8_000;
/** Kubernetes kills after 30 s, systemd after 90 s, so a primary can wait longer for a replica that is being filled. */
const LONG_STOP_MS = 25_000;
/** Added to drain-timeout if that is raised. */
const BESIDES_DRAIN_MS = 3_000;
/** Time for a log line that another thread is writing. */
const LAST_WRITE_MS = 100;

/** `nuthatch up` tells its nodes to stop when it is gone, or to stop now, without a hand-over. */
export const STOP_WITH_ME = 'nuthatch: stop with me';
export const ALL_END = 'nuthatch: all end';

export interface Ending {
  started(node: RunningNode): void;
  atEnd(undo: () => void): void;
  stop(): void;
}

/** `givenMs` is -1 if the option is not set. */
export function stopTimeout(givenMs: number, drainTimeoutMs: number, variables: Variables): number {
  if (givenMs !== -1) return givenMs;
  // Child processes inherit the variables of systemd, so the process id counts too, where there is one.
  const { KUBERNETES_SERVICE_HOST, INVOCATION_ID, SYSTEMD_EXEC_PID = String(process.pid) } = variables;
  const isSystemd = INVOCATION_ID !== undefined && SYSTEMD_EXEC_PID === String(process.pid);
  const stopMs = KUBERNETES_SERVICE_HOST !== undefined || isSystemd ? LONG_STOP_MS : STOP_MS;
  return Math.max(stopMs, drainTimeoutMs + BESIDES_DRAIN_MS);
}

export function stopOnSignals(log: NodeLog, stopTimeoutMs: number): Ending {
  let node: RunningNode | undefined;
  let isStopping = false;
  const undos: (() => void)[] = [];

  const cleanUp = () => {
    for (const undo of undos.splice(0)) undo();
    log.flush();
  };
  const exit = (code: number) => {
    cleanUp();
    process.exit(code);
  };
  const stop = (why: string, handsOver = true) => {
    if (isStopping) return;
    isStopping = true;
    log.info(`stopping: ${why}`);
    setTimeout(() => {
      log.warn(
        `stopped after --stop-timeout (${readableSeconds(stopTimeoutMs)}), before all clients and replicas were done`,
      );
      endAtOnce('SIGTERM', ExitCode.OK);
    }, stopTimeoutMs).unref();
    Promise.resolve(node?.drain({ handsOver, withinMs: stopTimeoutMs })).then(
      () => exit(ExitCode.OK),
      failed,
    );
  };
  // A hung disk would block `process.exit`, so cluster nodes are ended by a signal, unless the kernel ignores it
  // (process 1).
  const endAtOnce = (signal: 'SIGTERM' | 'SIGINT', code: number) => {
    if (node?.cluster === undefined) exit(code);
    cleanUp();
    setTimeout(() => {
      process.removeAllListeners(signal);
      process.kill(process.pid, signal);
      exit(code);
    }, LAST_WRITE_MS);
  };
  const failed = (error: unknown) => {
    const isExpected = error instanceof JoinError;
    if (isExpected) log.error(error.message);
    else log.error('a defect: please report it with this message', { error });
    exit(isExpected ? ExitCode.UNAVAILABLE : ExitCode.DEFECT);
  };

  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      if (isStopping) endAtOnce(signal, 128 + constants.signals[signal]);
      else stop(signal);
    });
  }
  process.on('uncaughtException', failed);
  stopWithParent((why) => stop(why, false));
  return {
    started(running) {
      node = running;
    },
    atEnd(undo) {
      undos.push(undo);
    },
    stop: () => stop('a client sent SHUTDOWN'),
  };
}

function stopWithParent(stop: (why: string) => void): void {
  if (process.channel === undefined) return;
  const parentGone = (): void => stop('the process that started it is gone');
  process.on('message', (message) => {
    if (message === ALL_END) stop('all nodes of its cluster stop');
    if (message !== STOP_WITH_ME) return;
    if (!process.connected) parentGone();
    process.once('disconnect', parentGone);
  });
  // The channel must not keep the process alive.
  process.channel.unref();
}

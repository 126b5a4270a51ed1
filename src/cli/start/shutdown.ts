/**
 * Shuts down the process of a node.
 *
 *   SIGTERM, SIGINT, SHUTDOWN ─> a primary hands its shard over ─> clients are drained ─> the node leaves ─> code 0
 *
 * A second signal (see signals.ts) makes the process exit immediately with code 128 + n. The process also exits immediately when
 * `stop-timeout` has passed. An uncaught error is logged, and the process then exits with ExitCode.DEFECT.
 */
import { readableSeconds } from '../../base/index.js';
import { JoinError, type RunningNode } from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import type { Variables } from '../settings/variables.js';
import type { SupervisorLink } from '../supervisor/supervisor-link.js';
import { exitAfterOutput, outputWritten } from '../terminal/output.js';
import type { NodeLog } from './log.js';
import { onStopSignals, type StopSignal } from './signals.js';

/** `docker stop` kills the process after 10 s, and the last steps can take a second on a busy machine. */
const STOP_MS = 8_000;
/** Kubernetes kills after 30 s and systemd after 90 s, so there a primary can wait longer for a replica to sync. */
const LONG_STOP_MS = 25_000;
/** The default stop timeout is at least this much longer than `drain-timeout`. */
const BESIDES_DRAIN_MS = 3_000;

export interface Ending {
  started(node: RunningNode): void;
  atEnd(undo: () => void): void;
  stop(): void;
}

/** Returns the stop timeout in milliseconds. `givenMs` is the `stop-timeout` option, which is -1 if it is not set. */
export function stopTimeout(givenMs: number, drainTimeoutMs: number, variables: Variables): number {
  if (givenMs !== -1) return givenMs;
  // Child processes inherit the variables that systemd sets, so the process id is compared too, if systemd provides it.
  const { KUBERNETES_SERVICE_HOST, INVOCATION_ID, SYSTEMD_EXEC_PID = String(process.pid) } = variables;
  const isSystemd = INVOCATION_ID !== undefined && SYSTEMD_EXEC_PID === String(process.pid);
  const stopMs = KUBERNETES_SERVICE_HOST !== undefined || isSystemd ? LONG_STOP_MS : STOP_MS;
  return Math.max(stopMs, drainTimeoutMs + BESIDES_DRAIN_MS);
}

export function stopOnSignals(log: NodeLog, stopTimeoutMs: number, supervisor?: SupervisorLink): Ending {
  let node: RunningNode | undefined;
  let isStopping = false;
  const undos: (() => void)[] = [];

  const cleanUp = () => {
    for (const undo of undos.splice(0)) undo();
    log.flush();
  };
  const exit = (code: number) => {
    cleanUp();
    return exitAfterOutput(code);
  };
  const drain = async (isOrdered: boolean) => {
    if (node === undefined) return;
    // If the supervisor stops the whole cluster, there is no node to hand a shard over to.
    const handsOver = !isOrdered || (await supervisor?.isClusterKept(node)) === true;
    await node.drain({
      handsOver,
      withinMs: stopTimeoutMs,
      beforeLeaving: async () => supervisor?.drained(),
    });
  };
  const stop = (why: string, isOrdered = false) => {
    if (isStopping) return;
    isStopping = true;
    log.info(`stopping: ${why}`);
    setTimeout(() => {
      log.warn(
        `The shutdown was cut short by --stop-timeout (${readableSeconds(stopTimeoutMs)}) while the node was still waiting for clients or replicas.`,
      );
      void endAtOnce('SIGTERM', ExitCode.OK);
    }, stopTimeoutMs).unref();
    drain(isOrdered).then(() => exit(ExitCode.OK), failed);
  };
  // A hung disk would block `process.exit`, so a cluster node kills itself with a signal instead. The kernel ignores
  // that signal for process 1, which is why `exit` is still called afterwards.
  const endAtOnce = async (signal: StopSignal, code: number) => {
    if (node?.cluster === undefined) return exit(code);
    cleanUp();
    await outputWritten();
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
    process.exit(code);
  };
  const failed = (error: unknown) => {
    const reason = expectedReason(error);
    if (reason !== undefined) log.error(reason);
    else
      log.error(
        'The node is exiting because of a bug in Nuthatch. Please report it, and include this message.',
        { error },
      );
    // The node must not serve another request, so it does not wait for a slow reader of its log.
    cleanUp();
    process.exit(reason === undefined ? ExitCode.DEFECT : ExitCode.UNAVAILABLE);
  };

  onStopSignals(stop, (code, signal) => void endAtOnce(signal, code));
  process.on('uncaughtException', failed);
  void supervisor?.stopped.then((why) => stop(why, true));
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

/** Explains an uncaught error that is not a bug. */
function expectedReason(error: unknown): string | undefined {
  if (error instanceof JoinError) return error.message;
  if (error instanceof RangeError && error.message === 'Array buffer allocation failed')
    return 'The node is exiting because the operating system has refused it more memory. Lower max-memory or max-clients-memory, or raise the limits of the process.';
  return undefined;
}

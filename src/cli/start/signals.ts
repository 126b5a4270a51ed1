/** Tells what a signal means, for a node, a supervisor, `nuthatch up` and the dashboard. */
import { fstatSync } from 'node:fs';
import { constants } from 'node:os';
import { isatty } from 'node:tty';

export type StopSignal = 'SIGTERM' | 'SIGINT';

/**
 * A terminal signals a whole process group, and a parent such as npx forwards its own signal too. Signals that follow
 * the first one within this time are therefore the same request.
 */
const SAME_REQUEST_MS = 1_000;
/** A SIGHUP belongs to the closing of a terminal if it arrives about this long before or after it. */
const TERMINAL_CLOSES_MS = 1_000;
const TERMINAL_POLL_MS = 500;

/** Calls `first` on the first SIGTERM or SIGINT, and `again` when somebody sends another one, which ends the process. */
export function onStopSignals(
  first: (signal: StopSignal) => void,
  again: (exitCode: number, signal: StopSignal) => void,
): void {
  let firstMs: number | undefined;
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      if (firstMs === undefined) {
        first(signal);
        firstMs = performance.now();
      } else if (performance.now() - firstMs >= SAME_REQUEST_MS)
        again(128 + constants.signals[signal], signal);
    });
  }
}

/**
 * Receives SIGHUP, which asks for a reload, but is also sent when a terminal is closed. The closing of its terminal
 * stops a process, so that no forgotten node keeps its port. A process that logs to a file is meant to keep running, and
 * so is one that has outlived its terminal without a signal.
 */
export class HangUps {
  /** Is called when the terminal has been closed. By default, the signal ends the process. */
  onClosed: () => void = endByHangUp;
  #terminals = fstatSync(1).isFile() ? [] : [0, 1, 2].filter(isatty);
  #reload: (() => void) | undefined;
  #isPending = false;

  constructor() {
    process.on('SIGHUP', () => this.#received());
    if (this.#terminals.length > 0) this.#watchTerminals();
  }

  /** Calls `reload` for each SIGHUP from now on, and at once if one has arrived since this object was created. */
  onReload(reload: () => void): void {
    this.#reload = reload;
    if (this.#isPending) reload();
  }

  requestReload(): void {
    if (this.#reload === undefined) this.#isPending = true;
    else this.#reload();
  }

  /** Lets the process outlive its terminal. */
  ignoreTerminal(): void {
    this.#terminals = [];
  }

  #received(): void {
    if (this.#endsWithTerminal()) return;
    setTimeout(() => this.#endsWithTerminal(), TERMINAL_CLOSES_MS).unref();
    this.requestReload();
  }

  #endsWithTerminal(): boolean {
    if (this.#terminals.every(isatty)) return false;
    this.onClosed();
    return true;
  }

  #watchTerminals(): void {
    const timer = setInterval(() => {
      if (this.#terminals.every(isatty)) return;
      clearInterval(timer);
      setTimeout(() => this.ignoreTerminal(), TERMINAL_CLOSES_MS).unref();
    }, TERMINAL_POLL_MS).unref();
  }
}

function endByHangUp(): void {
  process.removeAllListeners('SIGHUP');
  process.kill(process.pid, 'SIGHUP');
}

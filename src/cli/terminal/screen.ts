/**
 * Writes to standard output, and maintains "live" lines at the bottom of a terminal, which are redrawn in place. If the
 * output is not a terminal, the live lines are not shown.
 */
import type { Written } from './file-writer.js';

export interface Terminal {
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
  write(text: string, written?: Written): unknown;
}

const ERASE_LINE = '\r\u001b[2K';

export class Screen {
  readonly #terminal: Terminal;
  #live = '';

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  get isTerminal(): boolean {
    return this.#terminal.isTTY === true;
  }

  /** The width of the terminal. A terminal of unknown size reports 0, so a default is used for it. */
  get columns(): number {
    return this.#terminal.columns || 80;
  }

  get rows(): number {
    return this.#terminal.rows || 24;
  }

  /** Prints whole lines above the live ones. */
  print(text: string, written?: Written): void {
    this.#terminal.write(this.#live === '' ? text : `${this.#erase()}${text}${this.#live}`, written);
  }

  /** Replaces the live lines. Each line must be narrower than the screen, and there must be fewer lines than rows. */
  live(lines: string): void {
    if (!this.isTerminal) return;
    if (lines !== '' || this.#live !== '') this.#terminal.write(`${this.#erase()}${lines}`);
    this.#live = lines;
  }

  /** Returns the escape sequence that erases the live lines, given that the cursor is in the last of them. */
  #erase(): string {
    const above = this.#live.split('\n').length - 1;
    return above === 0 ? ERASE_LINE : `\r\u001b[${above}A\u001b[J`;
  }
}

/** Returns true for a terminal, unless it is a dumb terminal or NO_COLOR is set (https://no-color.org). */
export function wantsColor(
  terminal: Terminal,
  variables: Readonly<Record<string, string | undefined>>,
): boolean {
  return terminal.isTTY === true && (variables['NO_COLOR'] ?? '') === '' && variables['TERM'] !== 'dumb';
}

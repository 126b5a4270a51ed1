/**
 * Shows the figures: on a terminal as a block that is redrawn, with another text below it, else as a line every 10 s.
 */
import { LiveBlock } from './screen.mjs';
import { statusLine, statusLines } from './status.mjs';

/** The rates are those of the last 10 s, so that they change slowly enough to be read. */
const SHOWN_CALLS = 10;

export class Display {
  #block;
  #color;
  /** The last figures, the oldest first. @type {{ figures: import('./figures.mjs').Figures, ms: number }[]} */
  #past = [];
  #calls = 0;
  /** @type {readonly string[]} */
  #lines = [];
  /** @type {(columns: number, rows: number) => string} */
  #below = () => '';

  /** @param {{ isBlock?: boolean }} [options] isBlock: false prints lines on a terminal too */
  constructor({ isBlock = true } = {}) {
    const { isTTY } = process.stdout;
    this.#block = isBlock && isTTY ? new LiveBlock(process.stdout) : undefined;
    this.#color = !process.env.NO_COLOR && process.env.TERM !== 'dumb';
  }

  /** Call this once a second. @param {import('./figures.mjs').Figures} figures */
  show(figures) {
    const now = { figures, ms: performance.now() };
    const before = this.#past[0];
    const seconds = before === undefined ? Number.POSITIVE_INFINITY : (now.ms - before.ms) / 1000;
    this.#past.push(now);
    if (this.#past.length > SHOWN_CALLS) this.#past.shift();
    if (this.#block !== undefined) {
      const terminal = { columns: columns(), color: this.#color };
      this.#lines = ['', ...statusLines(figures, before?.figures, seconds, terminal)];
      this.#draw();
    } else if (this.#calls++ % SHOWN_CALLS === 0 && before !== undefined) {
      process.stdout.write(`${statusLine(figures, before.figures, seconds)}\n`);
    }
  }

  /** Shows a text below the figures: a function of the space that is left. @param {(columns: number, rows: number) => string} block */
  showBelow(block) {
    this.#below = block;
    this.#draw();
  }

  /** Hides the figures, but not the text below them. */
  hide() {
    this.#lines = [];
    this.#draw();
  }

  /** Erases the figures and the text below them, and shows nothing more. */
  erase() {
    this.#block?.show([]);
    this.end();
    this.#block = undefined;
  }

  end() {
    this.#block?.end();
  }

  #draw() {
    const room = (process.stdout.rows ?? 24) - this.#lines.length;
    const below = this.#below(columns(), room);
    this.#block?.show([...this.#lines, ...(below === '' ? [] : below.split('\n'))]);
  }
}

function columns() {
  return process.stdout.columns ?? 80;
}

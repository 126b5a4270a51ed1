/**
 * A block of lines that is redrawn at the bottom of a terminal, below the other output of the process.
 *
 *   text that was printed          stays, and scrolls
 *   block line 1                   erased before text is printed, and redrawn below it
 *   block line 2 [cursor]
 *
 * Each redraw is one write over the old lines, so nothing flickers. Lines must be narrower than the terminal. While
 * other output is in the middle of a line, the block waits.
 */

const CLEAR_LINE_END = '\u001b[K';
const CLEAR_BELOW = '\u001b[J';
const RESET = '\u001b[0m';

export class LiveBlock {
  #stream;
  #write;
  /** @type {readonly string[]} */
  #lines = [];
  #drawn = 0;
  #isLineOpen = false;

  /** @param {Pick<NodeJS.WriteStream, 'write'> & { rows?: number }} stream its other output goes above the block */
  constructor(stream) {
    this.#stream = stream;
    this.#write = stream.write.bind(stream);
    /** @param {any} chunk @param {any[]} rest */
    const write = (chunk, ...rest) => {
      const text = typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString();
      if (text === '') return true;
      this.#erase();
      const result = this.#write(text, ...rest);
      this.#isLineOpen = !text.endsWith('\n');
      this.#draw();
      return result;
    };
    stream.write = /** @type {typeof stream.write} */ (write);
  }

  /** No lines hide the block. @param {readonly string[]} lines */
  show(lines) {
    this.#lines = lines.slice(0, Math.max(0, (this.#stream.rows ?? 24) - 1));
    if (this.#lines.length === 0) this.#erase();
    else this.#draw();
  }

  /** Keeps the last lines on the terminal, and restores the stream. */
  end() {
    this.#stream.write = this.#write;
  }

  /** Leaves the cursor at the start of the line below the block. */
  #draw() {
    if (this.#isLineOpen || this.#lines.length === 0) return;
    const text = this.#lines.map((line) => `${line}${RESET}${CLEAR_LINE_END}\n`).join('');
    this.#write(`${this.#toTop()}${text}${CLEAR_BELOW}`);
    this.#drawn = this.#lines.length;
  }

  #erase() {
    if (this.#drawn > 0) this.#write(`${this.#toTop()}${CLEAR_BELOW}`);
    this.#drawn = 0;
  }

  #toTop() {
    return this.#drawn === 0 ? '' : `\u001b[${this.#drawn}A\r`;
  }
}

/**
 * Shows the progress of a scene: a column for each product, with its latest events and figures.
 *
 *   on a terminal   a block that is redrawn in place
 *   elsewhere       a line for each event, with its time and the name of its column
 */
const REDRAW_MS = 100;
/** Number of latest events that are shown. */
const SHOWN_LINES = 12;
const MOST_COLUMNS = 120;
const GAP = 3;
const TIME_WIDTH = 8;
/** The column at which the text of an event begins. */
const TEXT_AT = TIME_WIDTH + 2;

class Column {
  readonly title: string;
  readonly events: string[] = [];
  readonly figures = new Map<string, string>();

  constructor(title: string) {
    this.title = title;
  }
}

export type Output = Pick<NodeJS.WriteStream, 'write'> & {
  readonly isTTY?: boolean;
  readonly columns?: number;
};

export class Screen {
  readonly #columns: readonly Column[];
  #startMs = performance.now();
  readonly #output: Output;
  readonly #isTerminal: boolean;
  #drawnLines = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(titles: readonly string[], output: Output = process.stdout) {
    this.#columns = titles.map((title) => new Column(title));
    this.#output = output;
    this.#isTerminal = output.isTTY === true;
  }

  /** Starts the clock of the events. */
  begin(): void {
    this.#startMs = performance.now();
  }

  /** Adds an event to a column. */
  note(column: number, text: string): void {
    const { title, events } = this.#columns[column] as Column;
    const time = `${((performance.now() - this.#startMs) / 1000).toFixed(2)} s`.padStart(TIME_WIDTH);
    if (this.#isTerminal) {
      events.push(`${time}  ${text}`);
      if (events.length > SHOWN_LINES) events.shift();
      this.#redrawSoon();
    } else {
      this.#output.write(`${time}  ${title.padEnd(14)}  ${text}\n`);
    }
  }

  /** Updates a figure of a column. It is shown only on a terminal. */
  figure(column: number, name: string, value: string): void {
    this.#columns[column]?.figures.set(name, value);
    if (this.#isTerminal) this.#redrawSoon();
  }

  /** Draws the final state. Later changes are not shown. */
  close(): void {
    clearTimeout(this.#timer);
    if (this.#isTerminal) this.#draw();
    this.#isClosed = true;
  }

  #redrawSoon(): void {
    if (this.#isClosed) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#draw();
    }, REDRAW_MS);
  }

  #draw(): void {
    const all = Math.min(this.#output.columns ?? MOST_COLUMNS, MOST_COLUMNS);
    const width = Math.floor((all - GAP * (this.#columns.length - 1)) / this.#columns.length);
    const blocks = this.#columns.map((column) => linesOf(column, width));
    const height = Math.max(...blocks.map((block) => block.length));
    const lines = Array.from({ length: height }, (_, line) =>
      blocks.map((block) => fitted(block[line] ?? '', width)).join(' '.repeat(GAP)),
    );
    const up = this.#drawnLines > 0 ? `\x1b[${this.#drawnLines}A` : '';
    this.#output.write(`${up}${lines.map((line) => `\x1b[2K${line}\n`).join('')}`);
    this.#drawnLines = height;
  }
}

function linesOf({ title, events, figures }: Column, width: number): string[] {
  const lines = events.flatMap((event) => wrapped(event, width)).slice(-SHOWN_LINES);
  const shown = Array.from({ length: SHOWN_LINES }, (_, line) => lines[line] ?? '');
  const told = [...figures].map(([name, value]) => `${name}: ${value}`);
  return [title, '-'.repeat(title.length), ...shown, ...told];
}

/** Wraps a text at blanks; continuation lines are indented. */
function wrapped(text: string, width: number): string[] {
  const lines: string[] = [];
  let rest = text;
  while (rest.length > width) {
    const blank = rest.lastIndexOf(' ', width);
    const at = blank > TEXT_AT ? blank : Math.max(width, TEXT_AT + 1);
    lines.push(rest.slice(0, at));
    rest = `${' '.repeat(TEXT_AT)}${rest.slice(at).trimStart()}`;
  }
  return [...lines, rest];
}

function fitted(text: string, width: number): string {
  return text.length > width ? `${text.slice(0, width - 1)}…` : text.padEnd(width);
}

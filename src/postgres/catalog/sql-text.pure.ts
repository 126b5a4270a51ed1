/**
 * Writes the SQL script of `nuthatch postgres setup`.
 *
 * An administrator runs the script, and anybody who can create a table chooses a part of its text. Names and strings are therefore
 * always quoted, and contain no line break. Whatever goes into a comment loses its line breaks here, since only they can end it.
 */

export interface Section {
  /**
   * 'run' means that the statements are missing, and that the script runs them. 'manual' means that something is missing which
   * the script cannot do, and 'note' that nothing is. The lines of these two are commented out.
   */
  readonly kind: 'run' | 'manual' | 'note';
  readonly text: string;
  /** The lines that follow the text. They are never wrapped, so that they can be copied. */
  readonly lines?: readonly string[];
}

const COLUMNS = 100;
/** The most lines that `remarksOf` shows of each section. */
const MAX_REMARK_LINES = 10;

/** Control characters, line separators, and the marks that change the direction of text. */
const UNSAFE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

export function scriptOf(sections: readonly Section[]): string {
  const script = sections.map(sectionText).join('\n');
  // When it reads from a pipe, psql assumes the encoding of the database.
  return /[^\n -~]/.test(script) ? `SET client_encoding = 'UTF8';\n\n${script}` : script;
}

/** Returns the sections that consist only of comments, which psql does not show. */
export function remarksOf(sections: readonly Section[]): string {
  const shorten = ({ lines = [], ...section }: Section): Section => {
    const rest = lines.length - MAX_REMARK_LINES;
    const more = rest > 0 ? [`The SQL has ${counted(rest, 'more line')} here.`] : [];
    return { ...section, lines: [...lines.slice(0, MAX_REMARK_LINES), ...more] };
  };
  return sections
    .filter(({ kind }) => kind !== 'run')
    .map((section) => sectionText(shorten(section)))
    .join('\n');
}

/** Returns a section that runs its lines, or that leaves them to somebody else if the user lacks the privileges. */
export function runIf(isAllowed: boolean, text: string, lines: readonly string[]): Section {
  if (isAllowed) return { kind: 'run', text, lines };
  const remedy = "Your role may not do this. Run the command with a superuser's URL, or ask one to run:";
  return { kind: 'manual', text: `${text} ${remedy}`, lines };
}

export function identifier(name: string): string {
  const quoted = `"${name.replaceAll('"', '""')}"`;
  const escaped = quoted.replaceAll('\\', '\\005c').replace(UNSAFE, (char) => `\\${hexOf(char)}`);
  return escaped === quoted ? quoted : `U&${escaped}`;
}

/** The result contains no `$`, so it can also be used between dollar quotes. */
export function literal(text: string): string {
  const quoted = `'${text.replaceAll("'", "''")}'`;
  const escaped = oneLine(quoted.replace(/[\\$]/g, (char) => `\\u${hexOf(char)}`));
  return escaped === quoted ? quoted : `E${escaped}`;
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

function sectionText({ kind, text, lines = [] }: Section): string {
  const comment = wrap(oneLine(text)).map((line) => `-- ${line}\n`);
  const body = lines.map((line) => (kind === 'run' ? `${line}\n` : `--   ${oneLine(line)}\n`));
  return comment.join('') + body.join('');
}

function wrap(text: string): string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length > 0 && '-- '.length + longer.length <= COLUMNS) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return lines;
}

function oneLine(text: string): string {
  return text.replace(UNSAFE, (char) => `\\u${hexOf(char)}`);
}

function hexOf(char: string): string {
  return char.charCodeAt(0).toString(16).padStart(4, '0');
}

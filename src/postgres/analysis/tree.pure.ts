/**
 * Parses the query tree that PostgreSQL prints under `debug_print_rewritten`:
 *
 *   {KIND :field value ...}   a node          (a b c)            a list
 *   <>                        nothing         4 [ 7 0 0 0 ]      the bytes of a constant
 *
 * The format is internal, so every accessor throws if its field is missing or has another type. A field that a later version
 * renames is thus never taken for false or empty.
 */
import { tooComplex } from './unclear.pure.js';

type Value = TreeNode | string | readonly Value[];

/** A typical tree has 10,000 characters. */
const MAX_LENGTH = 2_000_000;
/** This keeps all recursion far from the limit of the stack. A subquery takes three to six levels. */
const MAX_DEPTH = 250;
const LINE_BYTES = 78;
const NOTHING = '<>';

export class TreeNode {
  readonly kind: string;
  readonly #fields: ReadonlyMap<string, Value>;

  constructor(kind: string, fields: ReadonlyMap<string, Value>) {
    this.kind = kind;
    this.#fields = fields;
  }

  has(name: string): boolean {
    return this.#fields.has(name);
  }

  /** Returns false only if the field is explicitly false or empty. */
  isSet(name: string): boolean {
    const value = this.#fields.get(name) ?? this.#reject(name);
    return value !== NOTHING && value !== 'false';
  }

  word(name: string): string {
    const value = this.#fields.get(name);
    return typeof value === 'string' ? value : this.#reject(name);
  }

  number(name: string): number {
    const value = Number(this.word(name));
    return Number.isInteger(value) ? value : this.#reject(name);
  }

  /** Returns bytes, or a list of OIDs without the letter that marks it. */
  numbers(name: string): number[] {
    const values = this.#list(name)
      .filter((value) => value !== 'o')
      .map(Number);
    return values.every(Number.isInteger) ? values : this.#reject(name);
  }

  child(name: string): TreeNode {
    const value = this.#fields.get(name);
    return value instanceof TreeNode ? value : this.#reject(name);
  }

  children(name: string): TreeNode[] {
    return this.#list(name).map((value) => (value instanceof TreeNode ? value : this.#reject(name)));
  }

  /** Returns an item of a list by PostgreSQL's numbering, which starts at 1. */
  item(name: string, number: number): TreeNode {
    const value = this.#list(name)[number - 1];
    return value instanceof TreeNode ? value : this.#reject(name);
  }

  /** Visits the nodes below this one, whichever field they are in. It descends into those for which `visit` returns true. */
  walk(visit: (node: TreeNode) => boolean): void {
    for (const value of this.#fields.values()) walkValue(value, visit);
  }

  #list(name: string): readonly Value[] {
    const value = this.#fields.get(name);
    return Array.isArray(value) ? value : value === NOTHING ? [] : this.#reject(name);
  }

  #reject(name: string): never {
    throw new Error(`${this.kind} has no valid field ${name}`);
  }
}

function walkValue(value: Value, visit: (node: TreeNode) => boolean): void {
  if (typeof value === 'string') return;
  if (!(value instanceof TreeNode)) for (const item of value) walkValue(item, visit);
  else if (visit(value)) value.walk(visit);
}

/** Returns the queries into which PostgreSQL has rewritten a statement. Only a write can have more or fewer than one. */
export function parseTree(text: string): TreeNode[] {
  if (text.length > MAX_LENGTH) throw tooComplex();
  const tokens = (unwrap(text).match(/[(){}]|(?:\\.|[^ (){}\\])+/gs) ?? []).reverse();
  const queries = takeValue(tokens, 0);
  if (tokens.length > 0) throw new Error('the tree continues after its end');
  return new TreeNode('the tree', new Map([['queries', queries]])).children('queries');
}

/** A line break replaces a space, unless a full line has none. Then it cuts a name, or happens to precede the next field. */
function unwrap(text: string): string {
  const lines = text.split('\n');
  const isCut = (line: string, next = ''): boolean =>
    !line.includes(' ', 1) && byteLength(line) >= LINE_BYTES && !/^:\w+ (?!:)/.test(next);
  return lines.map((line, at) => (isCut(line, lines[at + 1]) ? line : `${line} `)).join('');
}

function byteLength(text: string): number {
  return encodeURI(text.toWellFormed()).replace(/%../g, '%').length;
}

/** @param tokens The remaining tokens, with the next one last. */
function takeValue(tokens: string[], depth: number): Value {
  if (depth > MAX_DEPTH) throw tooComplex();
  const token = take(tokens);
  if (token === '{') return takeNode(tokens, depth + 1);
  if (token === '(') return takeList(tokens, ')', depth + 1);
  if (token === ')' || token === '}') throw new Error('the brackets of the tree do not match');
  return token;
}

function takeNode(tokens: string[], depth: number): TreeNode {
  const kind = take(tokens);
  const fields = new Map<string, Value>();
  while (!skip(tokens, '}')) {
    const label = take(tokens);
    if (!label.startsWith(':')) throw new Error(`${kind} has a value without a name`);
    const value = takeValue(tokens, depth);
    fields.set(label.slice(1), skip(tokens, '[') ? takeList(tokens, ']', depth) : value);
  }
  return new TreeNode(kind, fields);
}

function takeList(tokens: string[], closing: string, depth: number): Value[] {
  const list: Value[] = [];
  while (!skip(tokens, closing)) list.push(takeValue(tokens, depth));
  return list;
}

function skip(tokens: string[], expected: string): boolean {
  return tokens.at(-1) === expected && tokens.pop() === expected;
}

function take(tokens: string[]): string {
  const token = tokens.pop();
  if (token === undefined) throw new Error('the tree ends early');
  return token;
}

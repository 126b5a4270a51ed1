/**
 * Decides whether the instances of a class can be restored.
 *
 * An instance is restored from its prototype and its own properties, without running its constructor. State that is kept
 * anywhere else would be lost. JavaScript offers no way to list private fields, so the source of the class is searched for them.
 */
import { Unstorable } from './unstorable.js';

const USE_PLAIN_DATA = 'Store plain data instead, or give the class a toJSON method that returns it.';

const PRIVATE_NAME = /\.(#[\p{ID_Start}_$][\p{ID_Continue}$]*)/gu;
/** Compilers replace private fields with helper functions or a WeakMap, and some authors use a WeakMap themselves. */
const PRIVATE_STATE = /_(class_?)?private\w*\)?\(this\b|(?<!\bReflect)\.[gs]et\(this[,)]/i;
/** After minification, such a helper and its WeakMap have short names. A public field has a string in place of the WeakMap. */
const MINIFIED_PRIVATE_STATE = /^class\b.*(?<![\w$.])[\w$]{1,2}\(this,[a-z_$][\w$]?[,)]/is;
const NATIVE = /\{\s*\[native code\]\s*\}$/;
/** The built-in classes, besides errors, whose subclasses can be restored. */
const BASES = /^(Array|Map|Set|Date)$/;

interface ClassFacts {
  /** The source of the class and of its base classes, with that of their methods. */
  readonly source: string;
  /** True if it extends one of `BASES`. */
  readonly hasBase: boolean;
  /** The reason why its instances cannot be restored, if there is one. */
  readonly obstacle: string | undefined;
}

const facts = new WeakMap<object, ClassFacts>();

/**
 * @param hasContents True if the instance really is an array, a Map, a Set or a date. A proxy of a Map, for example, is not.
 * @throws {Unstorable} If the instance has state outside its own properties, or in properties that are symbols.
 */
export function checkRestorable(instance: object, prototype: object, { hasContents = false } = {}): void {
  const { hasBase, obstacle } = factsOf(prototype);
  const reason =
    obstacle ??
    (hasBase && !hasContents ? 'with internal state' : undefined) ??
    (Object.getOwnPropertySymbols(instance).length > 0 ? 'with a symbol as a property' : undefined);
  if (reason !== undefined)
    throw new Unstorable(`an instance of ${nameOf(prototype)} ${reason}`, USE_PLAIN_DATA);
}

/**
 * Call this for a field in which `toJSON` has replaced an object. A getter that compares a restored string with a time, for
 * example, would silently give another result.
 *
 * @throws {Unstorable} If the class reads that field.
 */
export function checkIsUnread(prototype: object, field: string): void {
  const name = field.replace(/\W/g, '\\$&');
  const reads = new RegExp(
    `this\\??\\.${name}(?![\\w$]|\\s*=[^=])|[{,]\\s*${name}\\b[^{};]*\\}\\s*=\\s*_?this\\b`,
  );
  if (reads.test(factsOf(prototype).source))
    throw new Unstorable(
      `a field that ${nameOf(prototype)} reads, and in which toJSON would replace an object`,
      `Keep a Date, a string or a number there, or give ${nameOf(prototype)} a toJSON method.`,
    );
}

/** Returns true if the class itself has a `toJSON` method, which is therefore part of its type. A framework may add one later. */
export function declaresToJson(prototype: object): boolean {
  return /(?<!\.)\btoJSON\s*\(/.test(factsOf(prototype).source);
}

/** Returns true for an object without a class. */
export function isPlain(object: object): boolean {
  return isRootPrototype(Object.getPrototypeOf(object) ?? Object.prototype);
}

/** Returns true for a prototype that adds no class, such as the Object.prototype of this or another realm. */
export function isRootPrototype(prototype: object): boolean {
  return prototype === Object.prototype || Object.getPrototypeOf(prototype) === null;
}

function nameOf(prototype: object): string {
  return prototype.constructor?.name || 'an anonymous class';
}

function factsOf(prototype: object): ClassFacts {
  let found = facts.get(prototype);
  if (found === undefined) facts.set(prototype, (found = examine(prototype)));
  return found;
}

function examine(prototype: object): ClassFacts {
  let [source, hasBase] = ['', false];
  for (let level = prototype; !isRootPrototype(level); level = Object.getPrototypeOf(level)) {
    const type = Object.getOwnPropertyDescriptor(level, 'constructor')?.value;
    if (typeof type !== 'function')
      return { source, hasBase, obstacle: 'whose prototype belongs to no class' };
    if (!isOfPlatform(type)) source += sourceOf(type);
    else if (BASES.test(type.name)) hasBase = true;
    else if (!type.name.endsWith('Error')) return { source, hasBase, obstacle: 'with internal state' };
  }
  return { source, hasBase, obstacle: hasPrivateState(source) ? 'with private fields' : undefined };
}

/** Node.js implements some classes of the web in JavaScript, such as `CryptoKey`, and keeps their state out of sight. */
function isOfPlatform(type: Function): boolean {
  if (NATIVE.test(Function.prototype.toString.call(type))) return true;
  return Symbol.toStringTag in type.prototype && Reflect.get(globalThis, type.name) === type;
}

/** Without the `class` syntax, the methods are not part of the constructor's source. */
function sourceOf(type: Function): string {
  const source = Function.prototype.toString.call(type);
  if (source.startsWith('class')) return source;
  const members = Object.values(Object.getOwnPropertyDescriptors(type.prototype));
  return members
    .flatMap(({ value, get }) => [value, get].filter((one) => typeof one === 'function'))
    .join('\n');
}

function hasPrivateState(source: string): boolean {
  if (PRIVATE_STATE.test(source) || MINIFIED_PRIVATE_STATE.test(source)) return true;
  const statics = new Set(source.match(/(?<=\bstatic\s+(?:(?:async|get|set)\s+)?)#[\p{ID_Continue}$]+/gu));
  return [...source.matchAll(PRIVATE_NAME)].some(([, name]) => !statics.has(name));
}

/**
 * Decides whether the instances of a class can be restored, and gives each such class an ID.
 *
 * An instance is restored from its prototype and its own properties, without running its constructor. State that is kept
 * anywhere else would be lost. JavaScript offers no way to list private fields, so the source of the class is searched for them.
 *
 * An ID is the name of the class with a digest of its source, or the name that was passed to `registerClass`. A process can
 * read only the IDs that it has written or registered itself, so stored data never chooses among other classes.
 */
import { createHash } from 'node:crypto';
import { ClientError, processWide, shown } from '../../engines/index.js';
import { Unstorable } from './unstorable.js';

/** Only a program that generates classes reaches this limit. They cannot be forgotten, or another class could take their ID. */
const MAX_CLASSES = 10_000;
const DIGEST_CHARS = 8;
const USE_PLAIN_DATA = 'Store plain data instead, or give the class a toJSON method that returns it.';

const PRIVATE_NAME = /\.(#[\p{ID_Start}_$][\p{ID_Continue}$]*)/gu;
/** Compilers replace private fields with helper functions or a WeakMap, and some authors use a WeakMap themselves. */
const PRIVATE_STATE = /_(class_?)?private\w*\)?\(this\b|(?<!\bReflect)\.[gs]et\(this[,)]/i;
const NATIVE = /\{\s*\[native code\]\s*\}$/;
/** The built-in classes whose subclasses can be restored. */
const BASES = /^(Array|Map|Set|Date|\w*Error)$/;

/** Only this type also accepts a class whose constructor is private. */
type Class = Function;

const known = processWide('classes', () => ({
  ids: new WeakMap<object, string>(),
  prototypes: new Map<string, object>(),
}));
const facts = new WeakMap<object, ClassFacts>();

interface ClassFacts {
  /** The source of the class and of its base classes. */
  readonly source: string;
  /** The reason why its instances cannot be restored, if there is one. */
  readonly obstacle: string | undefined;
}

/** Thrown for stored data with an instance of a class that this process has neither stored nor registered. */
export class UnknownClass extends TypeError {
  constructor(id: string) {
    const [name] = id.split('#');
    super(
      `This process does not know the class ${id}. To read its instances without having stored one, call registerClass('${name}', ${name}) in every process.`,
    );
  }
}

/**
 * Gives a class the name under which its instances are stored. Call it in every process, before the cache is used.
 *
 * Without this call, a process knows a class only after it has stored an instance, and treats values with unknown classes as
 * missing. That costs each process one more load, and every change to the source of the class makes it unknown again. You
 * need this function if a process only reads the instances, or if two classes have the same name and source.
 *
 * @param name A name that no other class has. If a hot reload registers it again, the new class takes over.
 * @param type The class.
 * @throws {ClientError} `ARGUMENT` if the name is invalid or belongs to another class, or if `type` is not a class.
 * @example
 * registerClass('User', User);
 * const user = await cache.get<User>('user:7');
 */
export function registerClass(name: string, type: Class): void {
  if (typeof name !== 'string' || !/^[^#]{1,200}$/.test(name))
    throw new ClientError(
      'ARGUMENT',
      `The name of a class must have 1 to 200 characters and no '#', but is ${shown(name)}. Call registerClass('User', User).`,
    );
  if (typeof type !== 'function' || typeof type.prototype !== 'object')
    throw new ClientError(
      'ARGUMENT',
      `registerClass expects a class for '${name}', but received ${shown(type)}.`,
    );
  const previous = known.prototypes.get(name)?.constructor.name ?? type.name;
  if (previous !== type.name)
    throw new ClientError(
      'ARGUMENT',
      `The name '${name}' already belongs to the class ${previous}. Choose another name for ${type.name}.`,
    );
  known.ids.set(type.prototype, name);
  known.prototypes.set(name, type.prototype);
}

/** Returns the ID of a class. From now on, this process can read its instances. */
export function classIdOf(prototype: object): string {
  let id = known.ids.get(prototype);
  if (id !== undefined) return id;
  const name = nameOf(prototype);
  id = `${name}#${createHash('sha256').update(factsOf(prototype).source).digest('hex').slice(0, DIGEST_CHARS)}`;
  if (known.prototypes.has(id))
    throw new Unstorable(
      `an instance of a second class with the name and the source of ${name}`,
      `Give each of them its own name with registerClass(name, ${name}). If a hot reload has defined the class again, put that call after its definition.`,
    );
  if (known.prototypes.size >= MAX_CLASSES)
    throw new Unstorable(
      `an instance of ${name}, beyond the limit of ${MAX_CLASSES} classes`,
      USE_PLAIN_DATA,
    );
  known.ids.set(prototype, id);
  known.prototypes.set(id, prototype);
  return id;
}

export function prototypeOf(id: unknown): object {
  const prototype = known.prototypes.get(id as string);
  if (prototype === undefined) throw new UnknownClass(String(id));
  return prototype;
}

/** @throws {Unstorable} If the instance has state outside its own properties, or in properties that are symbols. */
export function checkRestorable(instance: object, prototype: object): void {
  const hasSymbols = Object.getOwnPropertySymbols(instance).length > 0;
  const obstacle = factsOf(prototype).obstacle ?? (hasSymbols ? 'with a symbol as a property' : undefined);
  if (obstacle !== undefined)
    throw new Unstorable(`an instance of ${nameOf(prototype)} ${obstacle}`, USE_PLAIN_DATA);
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
  let source = '';
  for (let level = prototype; !isRootPrototype(level); level = Object.getPrototypeOf(level)) {
    if (!Object.hasOwn(level, 'constructor') || typeof level.constructor !== 'function')
      return { source, obstacle: 'whose prototype belongs to no class' };
    const own = Function.prototype.toString.call(level.constructor);
    if (!NATIVE.test(own)) source += own;
    else if (!BASES.test(level.constructor.name)) return { source, obstacle: 'with internal state' };
  }
  return { source, obstacle: hasPrivateState(source) ? 'with private fields' : undefined };
}

function hasPrivateState(source: string): boolean {
  const statics = new Set(source.match(/(?<=\bstatic\s+(?:(?:async|get|set)\s+)?)#[\p{ID_Continue}$]+/gu));
  return (
    PRIVATE_STATE.test(source) || [...source.matchAll(PRIVATE_NAME)].some(([, name]) => !statics.has(name))
  );
}

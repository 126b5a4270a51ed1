/**
 * The default keys of `@Cached`, which look like the call: `UsersService.find(7,{ "active": true })`. Two calls that may
 * return different results must never share a key, so anything that cannot be written out completely is an error. So is a
 * method whose result may depend on its instance. Even the order of properties counts, because it is the sort order for many ORMs.
 */
import { createHash } from 'node:crypto';
import { inspect, types } from 'node:util';
import { type Cache, ClientError } from '../../client/index.js';
import { shown } from '../check-options.js';

/** This limit also stops arguments that refer to themselves. */
const MAX_DEPTH = 16;
const REMEDY = 'Set the key option of @Cached().';
/** Below this depth, a date has the tables of its locale, and a document has its connection. */
const WHOLE_STATE = {
  depth: 4,
  showHidden: true,
  customInspect: false,
  maxArrayLength: null,
  maxStringLength: null,
};

/** The class that uses each name, for each cache. */
const owners = new WeakMap<Cache, Map<string, unknown>>();
/** The first instance of each class, for each cache. */
const firstInstances = new WeakMap<Cache, Map<unknown, object>>();
/** A prototype with this property has a method with a default key. Its value is the label of that method. */
const HAS_DEFAULT_KEY = Symbol('has a default key');

export function markDefaultKey(prototype: object, label: string): void {
  Object.defineProperty(prototype, HAS_DEFAULT_KEY, { value: label, configurable: true });
}

/**
 * @param target An instance or a prototype. `isSingleton` is called only if it has a method with a default key.
 * @throws {ClientError} `OPTIONS` if that key could stand for the results of several instances.
 */
export function checkIsSingleton(target: object, isSingleton: () => boolean): void {
  const label: string | undefined = Reflect.get(target, HAS_DEFAULT_KEY);
  if (label === undefined || isSingleton()) return;
  throw new ClientError(
    'OPTIONS',
    `${label} cannot have a default key, because ${target.constructor.name} is request-scoped or transient, or has several instances, which would get each other's results. Set the key option of @Cached() to a function that includes whatever decides the result, such as the user.`,
  );
}

export function isFirstInstance(cache: Cache, instance: object): boolean {
  const instances = firstInstances.get(cache) ?? new Map<unknown, object>();
  if (!instances.has(instance.constructor))
    firstInstances.set(cache, instances.set(instance.constructor, instance));
  return instances.get(instance.constructor) === instance;
}

/**
 * Returns the function that computes the keys of a method.
 *
 * @param prototype The prototype that declares the method.
 * @param label The names of that prototype's class and of the method, such as 'UsersService.find'.
 * @throws {ClientError} `OPTIONS` if another class with the same name has a method with the same keys.
 */
export function defaultKey(
  cache: Cache,
  instance: object,
  prototype: object,
  label: string,
): (...args: unknown[]) => string {
  const owner = instance.constructor;
  // Two subclasses inherit the same method, but usually return different results from it.
  const name = owner === prototype.constructor ? label : `${owner.name}.${label}`;
  const names = owners.get(cache) ?? new Map<string, unknown>();
  if ((names.get(name) ?? owner) !== owner)
    throw new ClientError(
      'OPTIONS',
      `Two classes with the same name would share the keys of ${name}. ${REMEDY}`,
    );
  owners.set(cache, names.set(name, owner));
  const start = `${name}(`;
  return (...args) => `${start}${listText(args, name, 0)})`;
}

function listText(values: readonly unknown[], name: string, depth: number): string {
  let text = '';
  for (let i = 0; i < values.length; i++) text += (i === 0 ? '' : ',') + textOf(values[i], name, depth);
  return text;
}

function textOf(value: unknown, name: string, depth: number): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value === 'bigint') return `${value}n`;
  if (Object.is(value, -0)) return '-0';
  if (typeof value === 'number' || typeof value === 'boolean' || value === undefined || value === null)
    return String(value);
  const text =
    typeof value === 'object' && depth < MAX_DEPTH ? objectText(value, name, depth + 1) : undefined;
  if (text !== undefined) return text;
  const what = depth < MAX_DEPTH ? shown(value) : `more than ${MAX_DEPTH} levels of objects`;
  throw new ClientError(
    'ARGUMENT',
    `The arguments of ${name} contain ${what}, which cannot be part of a key. ${REMEDY}`,
  );
}

function objectText(value: object, name: string, depth: number): string | undefined {
  // Objects of different classes may have the same properties, or the same JSON.
  const type: string = Object.getPrototypeOf(value)?.constructor?.name ?? 'Object';
  if (Array.isArray(value)) {
    // An array with holes or further properties has more to it than its items.
    if (Reflect.ownKeys(value).length !== value.length + 1) return undefined;
    return `${type === 'Array' ? '' : type}[${listText(value, name, depth)}]`;
  }
  if (types.isUint8Array(value)) return `${type}("${Buffer.from(value).toString('hex')}")`;
  if ('toJSON' in value && typeof value.toJSON === 'function')
    return `${type}(${textOf(value.toJSON(), name, depth)})${stateText(value)}`;
  if (!isData(value)) return undefined;
  const texts = Object.entries(value).map(
    ([key, item]) => ` ${JSON.stringify(key)}: ${textOf(item, name, depth)}`,
  );
  return `${type === 'Object' ? '' : type}{${texts.join(',')} }`;
}

/** `toJSON` may leave out properties that decide the result, such as a time zone. They are hashed, because they may be secret. */
function stateText(value: object): string {
  if (Reflect.ownKeys(value).length === 0) return '';
  return `#${createHash('sha256').update(inspect(value, WHOLE_STATE)).digest('base64url')}`;
}

/** True for plain objects and DTOs. An object with methods, such as a Map, may have state that its properties do not show. */
function isData(value: object): boolean {
  // Symbols, such as the operators of Sequelize, hidden properties and those that a proxy makes up would be missing from the key.
  if (types.isProxy(value) || Reflect.ownKeys(value).length !== Object.keys(value).length) return false;
  // The loop stops before Object.prototype, which cannot be compared directly because Jest has a second one.
  for (
    let type = Object.getPrototypeOf(value);
    type && Object.getPrototypeOf(type);
    type = Object.getPrototypeOf(type)
  )
    if (Reflect.ownKeys(type).some((key) => key !== 'constructor')) return false;
  return true;
}

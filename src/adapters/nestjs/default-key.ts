/**
 * The default keys of `@Cached`, which look like the call: `UsersService.find(7,{"active":true})`. Two calls that may
 * return different results must never share a key, so anything that cannot be written out completely is an error.
 */
import { type Cache, ClientError } from '../../client/index.js';
import { shown } from '../check-options.js';

/** This limit also stops arguments that refer to themselves. */
const MAX_DEPTH = 16;
const REMEDY = 'Set the key option of @Cached().';

/** The class that uses each name, for each cache. */
const owners = new WeakMap<Cache, Map<string, unknown>>();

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
  if (typeof value === 'number' || typeof value === 'boolean' || value === undefined || value === null)
    return String(value);
  if (typeof value === 'object' && depth < MAX_DEPTH) {
    if (Array.isArray(value)) return `[${listText(value, name, depth + 1)}]`;
    if ('toJSON' in value && typeof value.toJSON === 'function')
      return textOf(value.toJSON(), name, depth + 1);
    if (isData(value)) {
      const entries = Object.entries(value).filter(([, item]) => item !== undefined);
      const texts = entries.map(([key, item]) => `${JSON.stringify(key)}:${textOf(item, name, depth + 1)}`);
      // DTOs of different classes may have the same properties.
      const type = Object.getPrototypeOf(value)?.constructor?.name ?? 'Object';
      return `${type === 'Object' ? '' : type}{${texts.sort().join(',')}}`;
    }
  }
  const what = depth < MAX_DEPTH ? shown(value) : `more than ${MAX_DEPTH} levels of objects`;
  throw new ClientError(
    'ARGUMENT',
    `The arguments of ${name} contain ${what}, which cannot be part of a key. ${REMEDY}`,
  );
}

/** True for plain objects and DTOs. An object with methods, such as a Map, may have state that its properties do not show. */
function isData(value: object): boolean {
  // Symbols, such as the operators of Sequelize, and hidden properties would be missing from the key.
  if (Reflect.ownKeys(value).length !== Object.keys(value).length) return false;
  // The loop stops before Object.prototype, which cannot be compared directly because Jest has a second one.
  for (
    let type = Object.getPrototypeOf(value);
    type && Object.getPrototypeOf(type);
    type = Object.getPrototypeOf(type)
  )
    if (Reflect.ownKeys(type).some((key) => key !== 'constructor')) return false;
  return true;
}

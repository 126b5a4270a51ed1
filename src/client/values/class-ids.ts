/**
 * Gives each class the ID under which its instances are stored, and finds the class of an ID.
 *
 * Neither the name nor the source identifies a class. Two DTOs may both compile to `class User {}`, and differ only in the fields
 * that their decorators hide. An ID therefore has a random part, and a process learns the IDs of other processes from evidence:
 *
 *   process A   loads 'user:7', and stores it as User#a1
 *   process B   reads 'user:7', does not know User#a1, and treats the value as missing
 *   process B   loads 'user:7', and gets an instance of its own User. That is what User#a1 means from now on.
 *
 * Each process writes the oldest ID that it knows for a class, so all of them soon write the same one. A field that the process has
 * never stored for a class also makes a value unknown, because it may be a hidden field that a deployment has renamed.
 *
 * Registered classes and the entities of TypeORM have the same ID in all processes, and need not be learned.
 */

import { createHash, randomBytes } from 'node:crypto';
import { ClientError, processWide, shown } from '../../engines/index.js';
import { classIdsIn } from './marks.js';
import { ValueProblem } from './unstorable.js';

/** An instance with more fields is a dictionary, whose fields are not checked. */
const MAX_FIELDS = 1_000;
/** Values with further IDs are reloaded, and then have the oldest one. */
const MAX_IDS_OF_CLASS = 1_000;

/** Only this type also accepts a class whose constructor is private. */
type Class = Function;

interface KnownClass {
  readonly prototype: object;
  /** The ID that this process writes. */
  id: string;
  /** It is undefined if all processes have the same ID for the class. */
  readonly learned: { ids: number; readonly fields: Set<string> } | undefined;
}

/** What TypeORM has collected from its decorators. The target of an `EntitySchema` may be a string. */
type TypeOrmMetadata = Record<
  'tables' | 'columns' | 'relations' | 'embeddeds',
  readonly { readonly target: Class | string; readonly propertyName?: string }[]
>;

/** A class is forgotten once it has been collected, because a program may define classes without end. */
const known = processWide('classes', () => {
  const byId = new Map<string, WeakRef<KnownClass>>();
  return {
    byId,
    byPrototype: new WeakMap<object, KnownClass>(),
    collected: new FinalizationRegistry<string>((id) => byId.get(id)?.deref() ?? byId.delete(id)),
    /** The IDs in the value that the one being encoded replaces. */
    replacedIds: [] as readonly string[],
  };
});

/** Thrown for stored data with an instance that this process cannot restore yet. */
export class UnknownClass extends ValueProblem {
  /** All IDs in that data. */
  ids: readonly string[] = [];

  constructor(id: string) {
    const name = nameIn(id);
    super(
      `This process has not learned the class ${name}, or one of its fields. To read its instances without loading them, call registerClass('${name}', ${name}) in every process.`,
    );
  }
}

/**
 * Gives a class the name under which its instances are stored. Call it in every process, before the cache is used.
 *
 * Without this call, a process treats the instances that other processes have stored as missing, until it has loaded one of those
 * values itself. You need this function for values that come from `set`, and that no other process can load.
 *
 * @param name A name that no other class has. Change it when you rename a field, so that previous values are not restored. If a
 *   hot reload registers the name again, the new class takes over.
 * @param type The class.
 * @throws {ClientError} `ARGUMENT` if the name is invalid or belongs to another class, or if `type` is not a class.
 * @example
 * registerClass('Session', Session);
 * const session = await cache.get<Session>('session:7');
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
  const previous = classWith(name)?.prototype.constructor.name ?? type.name;
  if (previous !== type.name)
    throw new ClientError(
      'ARGUMENT',
      `The name '${name}' already belongs to the class ${previous}. Choose another name for ${type.name}.`,
    );
  add(type.prototype, name, undefined);
}

/** Runs `encode` for a value that takes the place of one with these IDs, and learns from it what they mean. */
export function replacing<T>(ids: readonly string[], encode: () => T): T {
  known.replacedIds = ids;
  try {
    return encode();
  } finally {
    known.replacedIds = [];
  }
}

/** Returns the ID under which an instance with these fields is stored. From now on, this process can restore such instances. */
export function classIdOf(prototype: object, members: object = {}): string {
  const type = known.byPrototype.get(prototype) ?? introduce(prototype);
  const { learned } = type;
  if (learned === undefined) return type.id;
  for (const name of Object.keys(members)) if (learned.fields.size < MAX_FIELDS) learned.fields.add(name);
  const [id, ...others] = known.replacedIds.filter((one) => one.startsWith(`${nameIn(type.id)}#`));
  if (
    id !== undefined &&
    others.length === 0 &&
    classWith(id) === undefined &&
    learned.ids < MAX_IDS_OF_CLASS
  ) {
    learned.ids++;
    link(id, type);
    if (id < type.id) type.id = id;
  }
  return type.id;
}

/** @throws {UnknownClass} If this process does not know the ID, or has never stored one of the members for that class. */
export function prototypeOf(id: unknown, members: object = {}): object {
  const type = classWith(id as string) ?? findEntity(String(id));
  const fields = type?.learned?.fields;
  const hasOtherFields =
    fields !== undefined &&
    fields.size < MAX_FIELDS &&
    Object.keys(members).some((name) => !fields.has(name));
  if (type === undefined || hasOtherFields) throw new UnknownClass(String(id));
  return type.prototype;
}

/** Whoever keeps encoded data in order to decode it later must also keep this result, so that its classes are not forgotten. */
export function classesIn(text: string): readonly unknown[] {
  return classIdsIn(text).map(classWith);
}

function classWith(id: string): KnownClass | undefined {
  return known.byId.get(id)?.deref();
}

function nameIn(id: string): string {
  return id.replace(/[#@][^#@]*$/, '');
}

function introduce(prototype: object): KnownClass {
  const entityId = entityIdOf(prototype.constructor);
  if (entityId !== undefined) return add(prototype, entityId, undefined);
  // The time comes first, so that older IDs are smaller.
  const token = Math.floor(Date.now() / 1_000).toString(36) + randomBytes(6).toString('base64url');
  return add(prototype, `${prototype.constructor.name}#${token}`, { ids: 1, fields: new Set() });
}

function add(prototype: object, id: string, learned: KnownClass['learned']): KnownClass {
  const previous = known.byPrototype.get(prototype);
  // The IDs that already lead to this class must go on doing so.
  const type = Object.assign(previous ?? { prototype }, { id, learned });
  known.byPrototype.set(prototype, type);
  link(id, type);
  return type;
}

function link(id: string, type: KnownClass): void {
  known.byId.set(id, new WeakRef(type));
  known.collected.register(type, id);
}

function findEntity(id: string): KnownClass | undefined {
  const type = entitiesNamed(nameIn(id)).find((one) => entityIdOf(one) === id);
  return type && add(type.prototype, id, undefined);
}

/** TypeORM lists all entities with their fields, so the name is safe if only one of them has it. */
function entityIdOf(type: Class): string | undefined {
  const [entity, ...others] = entitiesNamed(type.name);
  if (entity !== type || others.length > 0) return undefined;
  const { columns, relations, embeddeds } = typeOrmMetadata() as TypeOrmMetadata;
  const fields = [...columns, ...relations, ...embeddeds]
    .filter(
      ({ target }) => target === type || (typeof target === 'function' && type.prototype instanceof target),
    )
    .map(({ propertyName }) => propertyName);
  return `${type.name}@${createHash('sha256').update(fields.sort().join()).digest('base64url').slice(0, 8)}`;
}

function entitiesNamed(name: string): Class[] {
  const tables = typeOrmMetadata()?.tables ?? [];
  return [
    ...new Set(
      tables.flatMap(({ target }) => (typeof target === 'function' && target.name === name ? [target] : [])),
    ),
  ];
}

function typeOrmMetadata(): TypeOrmMetadata | undefined {
  return Reflect.get(globalThis, 'typeormMetadataArgsStorage');
}

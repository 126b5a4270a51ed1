/**
 * Stores the objects of MikroORM 6 and 7, which the rules for other classes would not restore. MikroORM adds a `toJSON` method to
 * every entity, keeps its state in a hidden helper that refers to the entity manager, and wraps relations in classes with private
 * fields. A restored entity has the same properties and relations, and serializes to the same JSON, but has no entity manager.
 */
import { classIdOf, prototypeOf } from './class-ids.js';
import { declaresToJson } from './classes.js';

interface Entity {
  readonly __baseEntity?: boolean;
  readonly __helper: EntityState & { toReference(): object };
}

/** The fields of the helper that decide how an entity is serialized. */
interface EntityState {
  __initialized: boolean;
  __managed: boolean | undefined;
  __populated: boolean | undefined;
  __serializationContext: { readonly root?: unknown };
}

/** A `Collection`, a `Reference` or a `ScalarReference`. */
interface Wrapper {
  readonly owner: object;
  isInitialized(): boolean;
  getItems(): unknown[];
  shouldPopulate(byDefault: boolean): boolean;
  populated(isPopulated: boolean): void;
  unwrap(): unknown;
}

/** The result is also true for a `Reference`, which forwards these properties to its entity. */
export function isEntity(prototype: object): boolean {
  return '__helper' in prototype && '__meta' in prototype;
}

/** Returns true if the application has written a `toJSON` method for this entity, so that the type of a read is its result. */
export function hasOwnForm(entity: object, prototype: object): boolean {
  return (entity as Entity).__baseEntity !== true && declaresToJson(prototype);
}

export function stateOf(entity: object): unknown[] {
  const { __initialized, __managed, __populated, __serializationContext } = (entity as Entity).__helper;
  const { root: _, ...context } = __serializationContext;
  return [__initialized, __managed ?? false, __populated ?? null, context];
}

export function restoreState(
  entity: object,
  [isInitialized, isManaged, isPopulated, context]: unknown[],
): object {
  Object.assign((entity as Entity).__helper, {
    __initialized: isInitialized,
    __managed: isManaged,
    __populated: isPopulated ?? undefined,
    __serializationContext: context,
  });
  return entity;
}

/**
 * Returns the name and the items of the marked array for a wrapper, or undefined if the object is no wrapper.
 *
 * @param write Encodes what the wrapper contains.
 */
export function wrapperOf(
  object: object,
  prototype: object,
  write: (part: unknown) => unknown,
): [name: string, items: unknown[]] | undefined {
  if (!('isInitialized' in prototype)) return undefined;
  const wrapper = object as Wrapper;
  if ('shouldPopulate' in prototype && 'getItems' in prototype) {
    const items = wrapper.isInitialized() ? wrapper.getItems() : null;
    const isForced = wrapper.shouldPopulate(false) === wrapper.shouldPopulate(true);
    const isPopulated = isForced ? wrapper.shouldPopulate(true) : null;
    return ['Collection', [classIdOf(prototype), write(wrapper.owner), write(items), isPopulated]];
  }
  if (!('unwrap' in prototype && 'loadOrFail' in prototype)) return undefined;
  return 'getEntity' in prototype
    ? ['Reference', [write(wrapper.unwrap())]]
    : ['ScalarReference', [classIdOf(prototype), write(wrapper.unwrap()), wrapper.isInitialized()]];
}

export const WRAPPER_DECODERS: Readonly<Record<string, (items: unknown[]) => unknown>> = {
  Collection([id, owner, items, isPopulated]) {
    const collection = construct(id, [owner, items ?? undefined, items !== null]);
    if (isPopulated !== null) collection.populated(isPopulated as boolean);
    return collection;
  },
  Reference: ([entity]) => (entity as Entity).__helper.toReference(),
  ScalarReference: ([id, value, isInitialized]) => construct(id, [value, isInitialized]),
};

function construct(id: unknown, args: unknown[]): Wrapper {
  const prototype = prototypeOf(id);
  // Stored data must not be able to run the constructor of an application's class.
  if (!('isInitialized' in prototype && 'load' in prototype))
    throw new TypeError(`${id} is not a class of MikroORM.`);
  return Reflect.construct(prototype.constructor, args);
}

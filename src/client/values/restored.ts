/** The type of a value after the default serializer has stored and restored it. structured-writer.ts has the same rules. */

/**
 * The type that a read returns for a value of type `T`. It is `T` itself, unless a part of the value has a `toJSON` method.
 * Such a part, for example a decimal or a Mongoose document, has the type that its method returns.
 *
 * In a generic function, this type can be assigned to `T`, because the compiler cannot know the parts of `T` there.
 *
 * @example
 * type Row = Restored<{ price: Decimal; soldAt: Date }>; // { price: string; soldAt: Date }
 */
export type Restored<T> = [T] extends [Unchanged<T>] ? T : ConvertedIfKnown<T>;

/** While `T` is a type parameter, the compiler takes the name of the property for any string, and the result for `T`. */
type ConvertedIfKnown<T> = ({ converted: Converted<T> } & Record<string, T>)[[T] extends [Unchanged<T>]
  ? string
  : 'converted'];

type Kept =
  | string
  | number
  | bigint
  | boolean
  | symbol
  | null
  | undefined
  | ((...args: never[]) => unknown)
  | Date
  | RegExp
  | ArrayBuffer
  | ArrayBufferView
  | MikroOrmObject;

/** A collection, a reference or a `BaseEntity`. They are restored although they have `toJSON` (mikro-orm.ts). */
interface MikroOrmObject {
  isInitialized(): boolean;
  populated(populated?: boolean): unknown;
}

interface HasForm {
  toJSON(...args: never[]): unknown;
}

/** `T` can be assigned to this type only if none of its parts has `toJSON`. The comparison also ends for types that are circular. */
type Unchanged<T> = T extends Kept
  ? T
  : T extends HasForm
    ? never
    : T extends ReadonlyMap<infer K, infer V>
      ? ReadonlyMap<Unchanged<K>, Unchanged<V>>
      : T extends ReadonlySet<infer E>
        ? ReadonlySet<Unchanged<E>>
        : T extends readonly (infer E)[]
          ? readonly Unchanged<E>[]
          : T extends object
            ? { [P in keyof T]: Unchanged<T[P]> }
            : T;

type Converted<T> =
  T extends Unchanged<T> ? T : T extends HasForm ? ConvertedParts<FormOf<T>> : ConvertedParts<T>;

type ConvertedParts<T> = T extends Kept
  ? T
  : T extends ReadonlyMap<infer K, infer V>
    ? Map<Converted<K>, Converted<V>>
    : T extends ReadonlySet<infer E>
      ? Set<Converted<E>>
      : T extends readonly (infer E)[]
        ? E[] extends T
          ? Converted<E>[]
          : { [P in keyof T]: Converted<T[P]> }
        : T extends object
          ? { [P in keyof T]: Converted<T[P]> }
          : T;

/** The compiler infers from the last overload. In Sequelize and Mongoose, only the one before it has the attributes. */
type FormOf<T> = T extends { toJSON(): infer First; toJSON(): infer Last }
  ? keyof Last extends keyof First
    ? First
    : Last
  : unknown;

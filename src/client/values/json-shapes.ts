/**
 * The shapes of the objects in templates (json-template.ts). A shape is a list of property names, and builds objects
 * with those names from the slots of a template. The shape of an instance also has a prototype.
 *
 * V8 optimizes each place in the code for the few hidden classes that it has seen there, so one function that builds
 * objects of all shapes is slow. A shape that is used often therefore gets a generated function of its own. The source
 * of that function depends only on the number of properties and on a serial number. Names and values are passed to it
 * as data.
 */

/** A position in the slots of a template. */
export interface Cursor {
  readonly slots: readonly unknown[];
  at: number;
}

/** The first slot of each object or array in a template. */
export class Builder {
  /** Builds the value at whose first slot the cursor is, and moves the cursor past that value. */
  build: (cursor: Cursor) => unknown;

  constructor(build: Builder['build']) {
    this.build = build;
  }
}

/** `JSON.parse` stores an object with more properties as a hash table, which V8 cannot copy in one step. */
const MAX_PROPERTIES = 127;
/** A longer name is probably data. This limit also lets the weight of a shape ignore the length of its names. */
const MAX_NAME_LENGTH = 64;
/** The weight of a shape is this number plus the number of its properties, which is roughly proportional to its memory. */
const SHAPE_WEIGHT = 4;
/** A full table takes 1 MB, and up to 13 MB if V8 has optimized a function for every shape in it. */
const MAX_WEIGHT = 8_192;
/** Generating a function takes about as long as building 200 objects without it. */
const BUILDS_BEFORE_GENERATING = 200;
/** A full table starts over after it has refused this many objects. The number is high, since all code is generated again. */
const REFUSALS_BEFORE_RENEWAL = 250_000;

/** A node in the tree of all shapes. The path from the root to the node has the prototype of its shape, if any, and its names. */
class Path {
  builder: Builder | undefined = undefined;
  /** Most nodes have a single child, which is found without a map. */
  #firstName: string | object = '';
  #first: Path | undefined = undefined;
  #others: Map<string | object, Path> | undefined = undefined;

  child(name: string | object): Path | undefined {
    return name === this.#firstName ? this.#first : this.#others?.get(name);
  }

  addChild(name: string | object): Path {
    const child = new Path();
    if (this.#first === undefined) {
      this.#firstName = name;
      this.#first = child;
    } else {
      this.#others ??= new Map();
      this.#others.set(name, child);
    }
    return child;
  }
}

/**
 * A bounded table of shapes. When it has been full for a while, it starts over, because the shapes that a process uses
 * may change. The retired shapes live on as long as templates use them. The table starts over only if they weigh no
 * more than a full table, so all shapes together never weigh more than three full tables.
 */
export class ShapeTable {
  readonly #maxWeight: number;
  readonly #refusalsBeforeRenewal: number;
  #root = new Path();
  #weights = new Map<Builder, number>();
  #weight = 0;
  #refusals = 0;
  #retiredWeight = 0;
  #retired: FinalizationRegistry<number> | undefined;

  constructor(maxWeight = MAX_WEIGHT, refusalsBeforeRenewal = REFUSALS_BEFORE_RENEWAL) {
    this.#maxWeight = maxWeight;
    this.#refusalsBeforeRenewal = refusalsBeforeRenewal;
  }

  /** Returns the builder of a shape, or `undefined` if the shape is too large or the table is full. */
  builderOf(names: readonly string[], prototype?: object): Builder | undefined {
    let path = prototype === undefined ? this.#root : this.#root.child(prototype);
    for (let i = 0; i < names.length && path !== undefined; i++) path = path.child(names[i]);
    return path?.builder ?? this.#add(names, prototype);
  }

  #add(names: readonly string[], prototype: object | undefined): Builder | undefined {
    // An instance gets its properties by assignments, which must not reach a setter or a read-only property.
    if (prototype !== undefined && names.some((name) => name in prototype)) return undefined;
    if (names.length > MAX_PROPERTIES || names.some((name) => name.length > MAX_NAME_LENGTH))
      return undefined;
    const weight = SHAPE_WEIGHT + names.length;
    if (this.#weight + weight > this.#maxWeight) {
      this.#refusals++;
      if (this.#refusals >= this.#refusalsBeforeRenewal && this.#retiredWeight <= this.#maxWeight)
        this.#renew();
      return undefined;
    }
    let path = this.#root;
    for (const step of prototype === undefined ? names : [prototype, ...names])
      path = path.child(step) ?? path.addChild(step);
    path.builder = shapeBuilder(names, prototype);
    this.#weights.set(path.builder, weight);
    this.#weight += weight;
    return path.builder;
  }

  #renew(): void {
    this.#retired ??= new FinalizationRegistry((weight) => {
      this.#retiredWeight -= weight;
    });
    for (const [builder, weight] of this.#weights) this.#retired.register(builder, weight);
    this.#retiredWeight += this.#weight;
    this.#root = new Path();
    this.#weights = new Map();
    this.#weight = 0;
    this.#refusals = 0;
  }
}

/** Builds the object or array at the cursor. */
export function buildNext(cursor: Cursor): unknown {
  return (cursor.slots[cursor.at] as Builder).build(cursor);
}

/** Returns false if the process or the `vm` context forbids generating code. */
export function canGenerateCode(): boolean {
  return generate(0, { isInstance: false }) !== undefined;
}

/**
 * A plain object starts as a copy of a blank one that already has all its properties. The assignments therefore never reach
 * a setter or a read-only property of Object.prototype, such as `__proto__`.
 */
function shapeBuilder(names: readonly string[], prototype: object | undefined): Builder {
  let blank: object | undefined;
  let builds = 0;
  const builder = new Builder((cursor) => {
    blank ??= blankOf(names, prototype);
    if (++builds === BUILDS_BEFORE_GENERATING)
      builder.build =
        generate(names.length, { isInstance: prototype !== undefined })?.(blank, ...names) ?? builder.build;
    const { slots } = cursor;
    const first = cursor.at + 1;
    cursor.at = first + names.length;
    const object = prototype === undefined ? { ...blank } : Object.create(prototype);
    for (let i = 0; i < names.length; i++) {
      const slot = slots[first + i];
      object[names[i]] = slot === undefined ? buildNext(cursor) : slot;
    }
    return object;
  });
  return builder;
}

function blankOf(names: readonly string[], prototype: object | undefined): object {
  // JSON.parse allocates all properties inside the object, so that a copy takes a single allocation.
  const blank = JSON.parse(`{${names.map((name) => `${JSON.stringify(name)}:null`).join()}}`);
  // V8 turns an object into a hash table after a dozen assignments, unless one with the same properties already exists.
  return prototype === undefined ? blank : Object.create(prototype, Object.getOwnPropertyDescriptors(blank));
}

let serial = 0;

/**
 * Generates the function of `shapeBuilder` with its loop unrolled, or returns `undefined` if that is forbidden. It receives
 * no names, so none can enter the source.
 */
function generate(
  properties: number,
  { isInstance }: { readonly isInstance: boolean },
): ((blank: unknown, ...names: string[]) => Builder['build']) | undefined {
  const numbers = Array.from({ length: properties }, (_, i) => i);
  // Without the serial number, V8 would reuse the code of an equal source, along with what it has learned there.
  const source = `'use strict'; // Shape ${serial++}
const [blank, ${numbers.map((i) => `name${i}`).join()}] = arguments;
return function buildObject(cursor) {
const slots = cursor.slots, first = cursor.at + 1, object = ${isInstance ? 'Object.create(Object.getPrototypeOf(blank))' : '{ ...blank }'};
cursor.at = first + ${properties};
let slot;
${numbers.map((i) => `slot = slots[first + ${i}]; object[name${i}] = slot === undefined ? slots[cursor.at].build(cursor) : slot;`).join('\n')}
return object;
};`;
  try {
    return new Function(source) as ReturnType<typeof generate>;
  } catch {
    // Node.js may run with --disallow-code-generation-from-strings. A clone of 1 KB then takes about three times as long.
    return undefined;
  }
}

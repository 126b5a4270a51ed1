/**
 * Clones a result of `JSON.parse`, several times as fast as parsing the string again. The value is split into
 * templates, one for each object or array, and V8 can clone each template in a single step:
 *
 *   { id: 7, name: 'Ada', tags: [1, 2] }   ->   { id: 7, name: 'Ada', tags: null }     cloned with a spread
 *                                               tags: [1, 2]                           a child, cloned in the same way
 *
 * V8 is slow to clone objects that have many properties or numeric property names. If a value contains such an object,
 * or is very deeply nested, it is better to parse it again.
 */
import { arrayBytes, HeapMeter, primitiveBytes } from './heap-bytes.pure.js';

const MAX_PROPERTIES = 64;
const MAX_DEPTH = 64;
/** The size of a `Template` object, including its entry in its parent's lists. */
const TEMPLATE_BYTES = 80;

const startsAsNumber = /^\d/;
const meter = new HeapMeter();

/** An object or an array. */
type Container = Record<string | number, unknown>;

interface Template {
  /** A shallow clone of the object or array, in which all nested objects and arrays are replaced by null. */
  readonly flat: Container;
  /** For each element of `children`, its property name or index in `flat`. */
  readonly childKeys: readonly (string | number)[];
  readonly children: readonly Template[];
  /** The size of the template on the heap, including its children. */
  readonly bytes: number;
}

export class JsonCloner {
  readonly #template: Template;

  private constructor(template: Template) {
    this.#template = template;
  }

  /** Creates a cloner for the value. Returns undefined if it is better to parse the value again. */
  static of(value: object): JsonCloner | undefined {
    const template = templateOf(value as Container, 0);
    return template && new JsonCloner(template);
  }

  get bytes(): number {
    return this.#template.bytes;
  }

  clone(): unknown {
    return cloneOf(this.#template);
  }
}

function cloneOf({ flat, childKeys, children }: Template): Container {
  const clone = shallowClone(flat);
  for (let i = 0; i < children.length; i++) clone[childKeys[i]] = cloneOf(children[i]);
  return clone;
}

function shallowClone(value: Container | unknown[]): Container {
  return (Array.isArray(value) ? value.slice() : { ...value }) as Container;
}

function templateOf(value: Container | unknown[], depth: number): Template | undefined {
  const isArray = Array.isArray(value);
  const names = isArray ? [] : Object.keys(value);
  const isSlow = names.length > MAX_PROPERTIES || names.some((name) => startsAsNumber.test(name));
  if (isSlow || depth > MAX_DEPTH) return undefined;
  const flat = shallowClone(value);
  const childKeys: (string | number)[] = [];
  const children: Template[] = [];
  let bytes = TEMPLATE_BYTES + (isArray ? arrayBytes(value.length) : meter.objectBytes(value, names));
  for (const key of isArray ? value.keys() : names) {
    const inner = flat[key];
    if (typeof inner !== 'object' || inner === null) {
      bytes += primitiveBytes(inner);
      continue;
    }
    const child = templateOf(inner as Container, depth + 1);
    if (child === undefined) return undefined;
    flat[key] = null;
    childKeys.push(key);
    children.push(child);
    bytes += child.bytes;
  }
  return { flat, childKeys, children, bytes };
}

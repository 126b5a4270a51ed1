/**
 * The default serializer. It writes plain JSON if that preserves the value. Otherwise it writes `~`, followed by JSON in
 * which each special value is replaced by a marked array. The first element of a marked array is a string that consists of
 * `~` and the name of the type:
 *
 *   { name: 'Ada' }              {"name":"Ada"}
 *   { at: new Date(7) }          ~{"at":["~Date",7]}
 *   [new Map([['a', 1n]])]       ~[["~Map",["a",["~BigInt","1"]]]]
 *   new User('Ada')              ~["~Class","User#tr1k0gq3Xb_f9A",{"name":"Ada"}]
 *   ['~Date']                    ["~Date"], or ["~","~Date"] if the value has a special part elsewhere
 *
 * Unlike the format of node:v8, this format can be read by any version of Node.js. Compared with JSON, encoding costs one
 * extra traversal of the value. Decoding costs an extra traversal only if the string starts with `~`.
 */
import { jsonSerializer, type Serializer } from '../../engines/index.js';
import { hasMark } from './marks.js';
import { readMarked } from './structured-reader.js';
import { writeStructured } from './structured-writer.js';

/**
 * The default serializer. It stores plain data as JSON, and also preserves dates, Maps, Sets, bigints, buffers and typed
 * arrays, regular expressions, errors, `NaN`, `undefined` and the instances of your own classes. An object with a `toJSON`
 * method is stored as the result of that method.
 *
 * `encode` throws a `TypeError` for a value that it could not restore, such as a function, a promise or an instance with
 * private fields.
 *
 * @example
 * structuredSerializer.encode({ id: 7 }); // '{"id":7}'
 * structuredSerializer.decode(structuredSerializer.encode(new Set([12n]))); // Set(1) { 12n }
 */
export const structuredSerializer: Serializer = Object.freeze({
  name: 'structured',
  reads: 'text',
  encode: (value: unknown): string => writeStructured(value).text,
  decode(data: string | Uint8Array): unknown {
    const text = data as string;
    return hasMark(text) ? readMarked(text) : jsonSerializer.decode(text);
  },
});

/** The numbers and byte layouts by which PostgreSQL's tree refers to built-in things. The self-test checks those that can vary. */
import type { KeyType } from '../catalog/catalog.pure.js';
import type { TreeNode } from './tree.pure.js';

/** Objects with a lower OID come with PostgreSQL. */
export const FIRST_USER_OID = 16_384;

export const ENTRY = { relation: 0, subquery: 1, join: 2, function: 3, values: 5, cte: 6, group: 9 } as const;
export const JOIN = { inner: 0, left: 1, right: 3 } as const;
export const SUBLINK = { exists: 0, any: 2, scalar: 4 } as const;

export const KEY_TYPE_BY_OID: ReadonlyMap<number, KeyType> = new Map([
  [20, 'integer'],
  [21, 'integer'],
  [23, 'integer'],
  [25, 'text'],
  [1043, 'text'],
  [2950, 'uuid'],
]);
export const KEY_ARRAY_TYPES: ReadonlySet<number> = new Set([1016, 1005, 1007, 1009, 1015, 2951]);
/** The operators `=` between the key types. */
export const EQUALITIES: ReadonlySet<number> = new Set([
  15, 94, 96, 410, 416, 532, 533, 1862, 1868, 98, 2972,
]);

const INTEGER_CASTS = new Set([313, 314, 480, 481, 714, 754]);
const EXTERNAL_PARAMETER = 0;
const TEXT_HEADER_BYTES = 4;

/** Removes the casts that change neither a value nor what it is equal to. Those to `varchar(n)`, `char` or `citext` stay. */
export function withoutCasts(node: TreeNode): TreeNode {
  if (node.kind === 'RELABELTYPE' && KEY_TYPE_BY_OID.has(node.number('resulttype')))
    return withoutCasts(node.child('arg'));
  if (node.kind === 'FUNCEXPR' && INTEGER_CASTS.has(node.number('funcid')))
    return withoutCasts(node.item('args', 1));
  if (node.kind === 'ARRAYCOERCEEXPR' && withoutCasts(node.child('elemexpr')).kind === 'CASETESTEXPR')
    return withoutCasts(node.child('arg'));
  return node;
}

/** Returns 0 for `$1`, and undefined for anything that is not a parameter of the statement. */
export function parameterIndexOf(node: TreeNode): number | undefined {
  return node.kind === 'PARAM' && node.number('paramkind') === EXTERNAL_PARAMETER
    ? node.number('paramid') - 1
    : undefined;
}

/** Decodes a constant of a key type. Text must be ASCII, because its bytes are in the encoding of the server. */
export function constantOf(node: TreeNode): string | null | undefined {
  if (node.kind !== 'CONST') return undefined;
  if (node.word('constisnull') === 'true') return null;
  const type = KEY_TYPE_BY_OID.get(node.number('consttype'));
  if (type === undefined) return undefined;
  const bytes = node.numbers('constvalue').map((byte) => byte & 0xff);
  if (type === 'integer') return String(littleEndian(bytes, node.number('constlen')));
  if (type === 'uuid') return bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('');
  const characters = bytes.slice(TEXT_HEADER_BYTES);
  // The two low bits of the header are flags for compressed and short forms, and the others are the length.
  const isPlain = littleEndian(bytes, TEXT_HEADER_BYTES) === BigInt(bytes.length << 2);
  return isPlain && characters.every((byte) => byte < 0x80)
    ? characters.map((byte) => String.fromCharCode(byte)).join('')
    : undefined;
}

function littleEndian(bytes: readonly number[], length: number): bigint {
  const unsigned = bytes.slice(0, length).reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  return BigInt.asIntN(8 * length, unsigned);
}

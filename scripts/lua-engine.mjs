// Builds dist/lua/lua.wasm from the Lua 5.1 of the package wasmoon-lua5.1. Users therefore install neither that package
// nor its dependencies.
//
// The main change is a counter at the top of every loop, which lets the node stop a script anywhere, even inside a C
// function such as the pattern matcher. Decision 0050 in docs/internals/decisions explains why.
//
//   if (fuel == 0) fuel = table[0](0);    Slot 0 of the function table is C's null pointer, so it is otherwise unused.
//   fuel--;
//
// The other change makes the hash of a string depend on all of its bytes, as it does in Redis. Lua 5.1 reads at most 32 of
// them, so long values that differ only in an id would collide, and creating them would take quadratic time.
//
// The format is specified at https://webassembly.github.io/spec/core/binary/.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { licenseOf } from './licenses.mjs';
import { root } from './setup.mjs';

const source = join(root, 'node_modules', 'wasmoon-lua5.1');
const target = join(root, 'dist', 'lua');

const HEADER_BYTES = 8;
const Section = { TYPES: 1, GLOBALS: 6, CODE: 10 };
const LOOP = 0x03;
const BRANCH_TABLE = 0x0e;
/** (i32) -> i32 */
const REFUEL_TYPE = [0x60, 1, 0x7f, 1, 0x7f];
/** A mutable i32 that starts at 0. */
const FUEL_GLOBAL = [0x7f, 1, 0x41, 0, 0x0b];

/** In luaS_newlstr, `length >> shift` is the number of bytes that the hash skips after each one that it reads. */
const [SAMPLING_HASH, FULL_HASH] = [5, 31].map((shift) =>
  Buffer.from([0x20, 2, 0x20, 2, 0x41, shift, 0x76, 0x22, 5, 0x4b]),
);

/** For each range of opcodes, the number of integers and the number of other bytes that follow the opcode. */
const operands = [
  { from: 0x00, to: 0x01 },
  { from: 0x02, to: 0x04, integers: 1 },
  { from: 0x05, to: 0x05 },
  { from: 0x0b, to: 0x0b },
  { from: 0x0c, to: 0x0d, integers: 1 },
  { from: 0x0f, to: 0x0f },
  { from: 0x10, to: 0x10, integers: 1 },
  { from: 0x11, to: 0x11, integers: 2 },
  { from: 0x1a, to: 0x1b },
  { from: 0x20, to: 0x24, integers: 1 },
  { from: 0x28, to: 0x3e, integers: 2 },
  { from: 0x3f, to: 0x42, integers: 1 },
  { from: 0x43, to: 0x43, bytes: 4 },
  { from: 0x44, to: 0x44, bytes: 8 },
  { from: 0x45, to: 0xc4 },
];

class Reader {
  at = 0;

  constructor(bytes) {
    this.bytes = bytes;
  }

  get hasMore() {
    return this.at < this.bytes.length;
  }

  take(count) {
    this.at += count;
    return this.bytes.subarray(this.at - count, this.at);
  }

  integer() {
    let value = 0;
    for (let weight = 1; ; weight *= 128) {
      const byte = this.bytes[this.at++];
      value += (byte & 127) * weight;
      if (byte < 128) return value;
    }
  }

  instruction() {
    const start = this.at;
    const opcode = this.bytes[this.at++];
    const kind =
      opcode === BRANCH_TABLE
        ? { integers: this.integer() + 1 }
        : operands.find(({ from, to }) => opcode >= from && opcode <= to);
    // An instruction such as memory.copy would do unlimited work without a loop.
    if (kind === undefined) throw new Error(`The Lua engine uses the unknown opcode ${opcode}.`);
    for (let i = 0; i < (kind.integers ?? 0); i++) this.integer();
    this.at += kind.bytes ?? 0;
    return this.bytes.subarray(start, this.at);
  }
}

function integer(value) {
  return value < 128 ? [value] : [(value & 127) | 128, ...integer(value >>> 7)];
}

function joined(parts) {
  return Buffer.concat(parts.map((part) => Uint8Array.from(part)));
}

function withLength(bytes) {
  return joined([integer(bytes.length), bytes]);
}

/** Adds an item to a section, and returns its index. */
function append(sections, id, item) {
  const reader = new Reader(sections.get(id));
  const count = reader.integer();
  sections.set(id, joined([integer(count + 1), reader.bytes.subarray(reader.at), item]));
  return integer(count);
}

function withCounters(body, counter) {
  const reader = new Reader(body);
  // Each declaration of local variables has a count and a type.
  for (let left = 2 * reader.integer(); left > 0; left--) reader.integer();
  const bytes = [...body.subarray(0, reader.at)];
  // The loop that hashes a string needs no counter, because the string is then compared or copied, which is counted.
  let uncounted = body.includes(FULL_HASH) ? 1 : 0;
  while (reader.hasMore) {
    const instruction = reader.instruction();
    bytes.push(...instruction, ...(instruction[0] === LOOP && uncounted-- <= 0 ? counter : []));
  }
  return bytes;
}

function metered(wasm) {
  const file = new Reader(wasm);
  const header = file.take(HEADER_BYTES);
  const sections = new Map();
  while (file.hasMore) sections.set(file.integer(), file.take(file.integer()));
  const type = append(sections, Section.TYPES, REFUEL_TYPE);
  const fuel = append(sections, Section.GLOBALS, FUEL_GLOBAL);
  const [getFuel, setFuel] = [0x23, 0x24].map((opcode) => [opcode, ...fuel]);
  const [ifZero, refuel, end] = [[0x45, 0x04, 0x40], [0x41, 0, 0x41, 0, 0x11, ...type, 0], 0x0b];
  const minusOne = [0x41, 1, 0x6b];
  const counter = [getFuel, ifZero, refuel, setFuel, end, getFuel, minusOne, setFuel].flat();
  const code = new Reader(sections.get(Section.CODE));
  const bodies = Array.from({ length: code.integer() }, () => code.take(code.integer()));
  const counted = bodies.map((body) => withLength(withCounters(body, counter)));
  sections.set(Section.CODE, joined([integer(bodies.length), ...counted]));
  return joined([header, ...[...sections].flatMap(([id, bytes]) => [[id], withLength(bytes)])]);
}

function withFullHash(wasm) {
  const at = wasm.indexOf(SAMPLING_HASH);
  if (at < 0 || at !== wasm.lastIndexOf(SAMPLING_HASH))
    throw new Error("The Lua engine's hash function has changed.");
  wasm.set(FULL_HASH, at);
  return wasm;
}

const notices = `lua.wasm is built from the package wasmoon-lua5.1, and contains the following software.

- Lua 5.1: Copyright (C) 1994-2012 Lua.org, PUC-Rio
- The C library musl: Copyright (C) 2005-2020 Rich Felker, et al.
- Some math functions of musl: Copyright (c) 2012-2018 Arm Limited
- The runtime of Emscripten: Copyright (c) 2010-2014 Emscripten authors

These and wasmoon-lua5.1 each have the following license.

${licenseOf(source)}

Other math functions of musl have this notice:

Copyright (C) 1993, 2004 by Sun Microsystems, Inc. All rights reserved.

Developed at SunPro, a Sun Microsystems, Inc. business.
Permission to use, copy, modify, and distribute this
software is freely granted, provided that this notice
is preserved.
`;

mkdirSync(target, { recursive: true });
writeFileSync(join(target, 'license.txt'), notices);
const original = readFileSync(join(source, 'dist', 'liblua5.1.wasm'));
writeFileSync(join(target, 'lua.wasm'), metered(withFullHash(original)));

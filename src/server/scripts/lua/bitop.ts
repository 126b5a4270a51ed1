/** The library `bit`, which computes with signed 32-bit integers: https://bitop.luajit.org/api.html. */
import type { LuaFunction, State } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

/** After adding this number, the low 32 bits of a double are the nearest integer. */
const ROUNDING = 2 ** 52 + 2 ** 51;
const double = new DataView(new ArrayBuffer(8));

export function pushBit(vm: LuaVm, main: State): void {
  const { api } = vm;
  const argument = (state: State, index: number): number => {
    double.setFloat64(0, api.luaL_checknumber(state, index) + ROUNDING);
    return double.getInt32(4);
  };
  const returning =
    (compute: (state: State) => number): LuaFunction =>
    (state) => {
      api.lua_pushnumber(state, compute(state) | 0);
      return 1;
    };
  const unary = (operate: (x: number) => number) => returning((state) => operate(argument(state, 1)));
  const shift = (operate: (x: number, n: number) => number) =>
    returning((state) => operate(argument(state, 1), argument(state, 2)));
  const fold = (operate: (x: number, y: number) => number) =>
    returning((state) => {
      let result = argument(state, 1);
      vm.spend(api.lua_gettop(state));
      for (let i = api.lua_gettop(state); i > 1; i--) result = operate(result, argument(state, i));
      return result;
    });
  vm.pushLibrary(main, {
    tobit: unary((x) => x),
    bnot: unary((x) => ~x),
    bswap: unary((x) => (x >>> 24) | ((x >>> 8) & 0xff00) | ((x & 0xff00) << 8) | (x << 24)),
    band: fold((x, y) => x & y),
    bor: fold((x, y) => x | y),
    bxor: fold((x, y) => x ^ y),
    lshift: shift((x, n) => x << n),
    rshift: shift((x, n) => x >>> n),
    arshift: shift((x, n) => x >> n),
    rol: shift((x, n) => (x << n) | (x >>> -n)),
    ror: shift((x, n) => (x >>> n) | (x << -n)),
    tohex(state) {
      const all = (argument(state, 1) >>> 0).toString(16).padStart(8, '0');
      const digits = api.lua_gettop(state) < 2 ? 8 : argument(state, 2);
      const text = all.slice(Math.max(0, 8 - Math.abs(digits)));
      vm.pushText(state, digits < 0 ? text.toUpperCase() : text);
      return 1;
    },
  });
}

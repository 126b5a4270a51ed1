/** Measures the memory that this process uses, for tests that compare it with estimates. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
// Otherwise V8 would free old bytecode and unused shapes in the middle of a measurement, and its compiler thread would
// keep garbage alive for as long as it waits for the CPU.
for (const flag of ['--no-flush-bytecode', '--retain-maps-for-n-gc=0', '--no-opt', '--no-maglev'])
  setFlagsFromString(flag);
const collectGarbage = runInNewContext('gc') as () => void;

export function usedBytes(): number {
  collectGarbage();
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

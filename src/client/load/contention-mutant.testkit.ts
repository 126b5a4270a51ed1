import { override } from '../mutant.testkit.js';
import { ContendedKeys } from './contended-keys.pure.js';

/** Makes cached queries join a running load even if the results of that key keep being refused. */
export const waitsForRefusedLoads = override(ContendedKeys, 'isContended', () => () => false);

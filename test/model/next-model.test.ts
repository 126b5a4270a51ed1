/** A short run of the model test of the Next.js handlers. The long tests run it on servers. */
import { memoryEngine } from './engines.js';
import { testNextModel } from './next-model.js';

testNextModel('memory', memoryEngine, 1);

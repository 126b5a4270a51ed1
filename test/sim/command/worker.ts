/** A child process of `npm run tool -- sim`: see seeds.ts. */
import { runRange, type WorkerQuestion } from './seeds.js';

process.on('message', ({ chunk, options }: WorkerQuestion) => {
  process.send?.(runRange(chunk, options));
});

/**
 * The entry point of `nuthatch/register`, which gives the connections of `pg` cached queries without a change to the application.
 *
 * `NODE_OPTIONS` loads it into every process, including those that never use PostgreSQL. So nothing is read, opened or logged before the
 * first connection. By then, the application has also loaded its `.env` file.
 */
import { processWide } from '../../engines/index.js';
import { pinInChildren } from './child-processes.js';
import { watchPg } from './pg-watch.js';
import { Registration } from './registration.js';

processWide('registration', () => {
  pinInChildren();
  watchPg(new Registration(process.env));
});

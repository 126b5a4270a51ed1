/**
 * Uses a connection, and does not close it. It must end by itself.
 *
 *   node idle-process.js PORT
 */
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';

const connection = new Connection({ port: Number(process.argv[2]) });
await connection.ready();
await connection.call(['SET', 'k', 'v']);
process.stdout.write(await connection.call(['GET', 'k'], { decode: utf8Text, take: String }));
// The connection stays open, but does not keep the process alive.

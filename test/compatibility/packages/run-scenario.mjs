// What the scenarios for packages from npm have in common. The arguments and the output are described in table.ts.

import { readFileSync } from 'node:fs';

export const HOUR_S = 3600;
export const HOUR_MS = HOUR_S * 1000;
export const host = '127.0.0.1';
export const port = Number(process.argv[2]);
export const isCluster = process.argv[3] === 'cluster';

/** The options for `createCluster` of node-redis. */
export const clusterOptions = {
  rootNodes: [{ socket: { host, port, connectTimeout: HOUR_MS } }],
  defaults: { socket: { connectTimeout: HOUR_MS } },
  commandOptions: { timeout: HOUR_MS },
};

/** Returns a function that runs a scenario and prints its report. The packages are installed beside `programUrl`. */
export function scenariosIn(programUrl) {
  return async (name, { part, expected, supportsCluster = true }, run) => {
    const manifest = new URL(`node_modules/${name}/package.json`, programUrl);
    const { version } = JSON.parse(readFileSync(manifest, 'utf8'));
    const report = { name: part === undefined ? name : `${name}: ${part}`, version, expected };
    try {
      if (supportsCluster || !isCluster) report.actual = await run();
    } catch (error) {
      report.error = error.message;
    }
    console.log(JSON.stringify(report));
  };
}

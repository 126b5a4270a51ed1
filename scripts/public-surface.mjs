// Lists the public names of Nuthatch: exports, commands, flags, variables, CONFIG parameters, metrics and INFO fields.
//
//   node scripts/public-surface.mjs      writes test/golden/public-surface.txt (run `npm run build` first)
//
// test/project/public-surface.test.ts compares the list with the product, so that no public name changes unnoticed.

import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { entryPoints } from './entry-points.mjs';

const golden = 'test/golden/public-surface.txt';

/** Returns the list of public names for the built checkout in `root`. */
export async function publicSurface(root) {
  const load = (path) => import(pathToFileURL(join(root, 'dist', path)));
  const [{ clientErrors }, { startNode }, { commandTable }, { optionNames }, metrics] = await Promise.all(
    [
      'client/index.js',
      'server/server.js',
      'resp/index.js',
      'cli/settings/options-table.js',
      'metrics/cache-metrics.js',
    ].map(load),
  );
  const nodeMetrics = await Promise.all(
    ['node', 'cluster', 'member', 'prefix'].map((part) => load(`server/http/${part}-metrics.js`)),
  );
  const node = await startNode({ port: 0, maxMemoryBytes: 8 * 2 ** 20 });
  const ask = async (...words) => {
    const args = [join(root, 'bin/nuthatch.mjs'), 'call', '--port', `${node.port}`, ...words];
    return (await promisify(execFile)(process.execPath, args)).stdout;
  };
  try {
    const info = await ask('INFO', 'everything', 'prefixes');
    return sections({
      ...Object.fromEntries(
        entryPoints.map(({ name, path }) => [name, exportsOf(join(root, 'dist', `${path}.d.ts`))]),
      ),
      'codes of errors': Object.keys(clientErrors),
      'options of nuthatch start': optionNames.flatMap((name) => [`--${name}`, `NUTHATCH_${envName(name)}`]),
      'commands of nuthatch': commandLines(
        readFileSync(join(root, 'test/golden/help.txt'), 'utf8'),
        optionNames,
      ),
      'commands of a node': commandTable.flatMap(({ name, subcommands = [] }) => [
        name,
        ...subcommands.map((sub) => sub.name),
      ]),
      'names of CONFIG': Object.keys(JSON.parse(await ask('--json', 'CONFIG', 'GET', '*'))),
      'names of metrics': [...metrics.cacheMetrics, metrics.loadDuration].flatMap((metric) => [
        metric.name,
        metrics.prometheusName(metric),
      ]),
      'metrics of a node': nodeMetrics
        .flatMap((lists) => Object.values(lists).filter(Array.isArray).flat())
        .map(({ name }) => name),
      'fields of INFO': [...info.matchAll(/^(\w+):/gm)].map(([, name]) => name).filter(isFixed),
    });
  } finally {
    await node.drain();
  }
}

const envName = (name) => name.toUpperCase().replaceAll('-', '_');

/** Returns false for the INFO fields whose names depend on the traffic: those of commands, databases and errors. */
const isFixed = (name) => !/^(cmdstat|latency_percentiles|db\d+|errorstat)/.test(name);

/** Extracts the commands and their flags from the help text. */
function commandLines(help, optionNames) {
  const isListedAsOption = (usage, flag) => usage === 'nuthatch start' && optionNames.includes(flag.slice(2));
  const lines = [];
  let usage = '';
  for (const line of help.split('\n')) {
    usage = /^Usage: (nuthatch(?: [a-z][a-z-]*)*)/.exec(line)?.[1] ?? usage;
    if (line.startsWith('Usage: ')) lines.push(usage);
    const flag = /^ +(?:-\w, )?(--[\w-]+)/.exec(line)?.[1];
    if (flag !== undefined && !isListedAsOption(usage, flag)) lines.push(`${usage} ${flag}`);
  }
  return lines;
}

function sections(names) {
  return Object.entries(names)
    .map(([title, list]) => `# ${title}\n${[...new Set(list)].sort().join('\n')}\n`)
    .join('\n');
}

/** Returns the names that a declaration file exports, with their members, such as `Cache` and `Cache.getOrLoad`. */
function exportsOf(file) {
  return [...exportedNames(file)].flatMap(([name, [place, local]]) => [
    name,
    ...membersOf(place, local).map((member) => `${name}.${member}`),
  ]);
}

/** Maps each exported name to the file that declares it and to its name in that file. */
function exportedNames(file) {
  const found = new Map();
  for (const [, list, from] of declarationsIn(file).matchAll(
    /^export (?:type )?\{([^}]*)\} from '([^']+)';/gm,
  )) {
    for (const item of list.split(',')) {
      const [, local, name = local] = /^\s*(?:type )?(\w+)(?: as (\w+))?\s*$/.exec(item) ?? [];
      if (local !== undefined) found.set(name, [declarationFile(file, from), local]);
    }
  }
  return found;
}

function membersOf(file, name) {
  const text = declarationsIn(file);
  const head = new RegExp(
    `^(?:export )?(?:declare )?(?:abstract )?(?:class|interface) ${name}\\b(?:<.*?>)?([^{]*)\\{\\n`,
    'm',
  ).exec(text);
  if (head === null) {
    const elsewhere = exportedNames(file).get(name) ?? importedNames(file).get(name);
    return elsewhere === undefined ? [] : membersOf(...elsewhere);
  }
  const body = text.slice(head.index + head[0].length).split(/^\}/m, 1)[0];
  const member = /^ {4}(?:(?:readonly|static|get|set|abstract) )*(\w+)\??[(:<;]/gm;
  const own = [...body.matchAll(member)]
    .map(([, one]) => one)
    .filter((one) => one !== 'private' && one !== 'constructor');
  const bases = [...head[1].matchAll(/\b([A-Z]\w+)\b/g)].flatMap(([, base]) => membersOf(file, base));
  return [...own, ...bases];
}

function importedNames(file) {
  const found = new Map();
  for (const [, list, from] of declarationsIn(file).matchAll(
    /^import (?:type )?\{([^}]*)\} from '(\.[^']+)';/gm,
  )) {
    for (const name of list
      .replaceAll('type ', '')
      .split(',')
      .map((one) => one.trim()))
      found.set(name, [declarationFile(file, from), name]);
  }
  return found;
}

const declarationFile = (file, from) => join(dirname(file), from.replace(/\.js$/, '.d.ts'));
const declarationsIn = (file) => readFileSync(file, 'utf8').replace(/\/\*\*.*?\*\//gs, '');

const checkout = dirname(dirname(fileURLToPath(import.meta.url)));
if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(join(checkout, golden), await publicSurface(process.argv[2] ?? checkout));
}

// Checks that no sibling folders of a layer import each other, whether directly or through other siblings.
//
// A folder includes everything below it, so an import from a/x/one.ts to b/y/two.ts counts as one from a to b. Tests
// and the loose files of the parent directory do not count. Imports of types count only in the layers `client`, `engines` and `postgres`.
//
// To allow a cycle, explain it on the architecture page with a sentence of this form, which names all of its folders:
//
//   `src/server/a/`, `src/server/b/` and `src/server/c/` import each other because ...

import { lineAt } from '../files.mjs';

const architecture = 'docs/internals/architecture.md';
const explanation = /((?:`src\/[^`]+`(?:,?\s+and|,)?\s+){2,})import\s+each\s+other,?\s+because\s/g;
/** In these layers, types have to point downward too. */
const typedLayers = /^src\/(client|engines|postgres)\//;
const asList = new Intl.ListFormat('en-GB');

/** Yields `[path, line, message]` for each cycle that is not explained, and for each explanation that has no cycle. */
export function* checkFolderCycles(imports, texts) {
  const graph = folderGraph(imports);
  const explained = explainedCycles(texts.get(architecture) ?? '');
  for (const folders of tangledGroups(graph)) {
    const names = namesOf(folders);
    if (explained.delete(names)) continue;
    const cycles = folders.map((folder) => shortestPaths(graph, folder).get(folder));
    const [cycle] = cycles.sort((a, b) => a.length - b.length);
    const lines = cycle.flat().map(({ path, line, target }) => `\n  ${path}:${line} imports ${target}`);
    const remedy = `Break the cycle, or write in ${architecture}: "${names} import each other because ...".`;
    const [[{ path, line }]] = cycle;
    yield [path, line, `Folders import each other. ${remedy} The shortest cycle is:${lines.join('')}`];
  }
  for (const [names, line] of explained) {
    yield [architecture, line, `No cycle consists of exactly ${names}. Correct or remove this sentence.`];
  }
}

/** Maps each folder to the siblings that it imports, and each of those to the imports that lead there. */
function folderGraph(imports) {
  const graph = new Map();
  for (const one of imports) {
    if ((one.isTypeOnly && !typedLayers.test(one.path)) || /\.(test|testkit)\.tsx?$/.test(one.path)) continue;
    const [from, to] = siblingFolders(one.path, one.target) ?? [];
    if (from === undefined) continue;
    if (!graph.has(from)) graph.set(from, new Map());
    graph.get(from).set(to, [...(graph.get(from).get(to) ?? []), one]);
  }
  return graph;
}

/** Returns the two folders in which the paths part, unless one of the files is a loose file of their common parent. */
function siblingFolders(...paths) {
  const [a, b] = paths.map((path) => path.split('/').slice(0, -1));
  const depth = a.findIndex((name, index) => name !== b[index]);
  // Paths that part at a smaller depth belong to different layers, which layers.mjs checks.
  if (depth < 2 || depth === b.length) return undefined;
  return [a, b].map((names) => names.slice(0, depth + 1).join('/'));
}

/** Returns the largest groups of folders in which each folder reaches every other: the strongly connected components. */
function tangledGroups(graph) {
  const reached = new Map([...graph.keys()].map((folder) => [folder, shortestPaths(graph, folder)]));
  const folders = [...graph.keys()].sort();
  return folders.flatMap((folder) => {
    const group = folders.filter((other) => reached.get(folder).has(other) && reached.get(other).has(folder));
    return group[0] === folder ? [group] : [];
  });
}

/** Maps each folder that `start` reaches to the steps that lead there. A step lists the imports between two folders. */
function shortestPaths(graph, start) {
  const paths = new Map([...(graph.get(start) ?? [])].map(([folder, step]) => [folder, [step]]));
  // The loop also visits the entries that it adds, which makes it a breadth-first search.
  for (const [folder, steps] of paths) {
    for (const [next, step] of graph.get(folder) ?? []) {
      if (!paths.has(next)) paths.set(next, [...steps, step]);
    }
  }
  return paths;
}

/** Maps the folders of each explanation to its line. */
function explainedCycles(text) {
  return new Map(
    [...text.matchAll(explanation)].map(({ 1: list, index }) => {
      const folders = [...list.matchAll(/`(src\/[^`]+?)\/?`/g)].map(([, folder]) => folder);
      return [namesOf(folders), lineAt(text, index)];
    }),
  );
}

function namesOf(folders) {
  return asList.format(folders.toSorted().map((folder) => `\`${folder}/\``));
}

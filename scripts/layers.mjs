// The layers under src/, and which others each may import. The tidy check compares imports and tsconfigs with this
// table.
//
// A layer is a folder of src/, or a folder inside another layer, such as 'client/core'. The outer layer excludes the
// inner one in its tsconfigs, and needs an entry in `mayImport` to use it.
//
// Pure layers use no clock, no randomness, no promises and no Node.js. `packages` are the npm packages that a layer may
// import outside its tests.
//
// Other layers import a layer's index.ts. `openFiles` are exceptions: the faults that the simulator plants, which are
// not published, and the sockets and the URL parser of the client, since `nuthatch call` would take too long to load
// all of the client.

export const layers = {
  base: { pure: true, mayImport: [], packages: [] },
  resp: { pure: true, mayImport: ['base'], packages: [] },
  store: { pure: true, mayImport: ['base'], packages: [] },
  topology: { pure: true, mayImport: ['base'], packages: [] },
  cluster: { pure: true, mayImport: ['base', 'topology'], packages: [] },
  lru: { pure: false, mayImport: ['base', 'store'], packages: [] },
  server: { pure: false, mayImport: ['base', 'resp', 'store', 'topology', 'cluster'], packages: [] },
  client: {
    pure: false,
    mayImport: ['base', 'resp', 'store', 'topology'],
    packages: [],
    openFiles: ['connection/open-socket.js', 'connection/outlet.js', 'connection/redis-url.js'],
  },
  // For these two the compiler allows the references of node and client too.
  metrics: {
    pure: false,
    mayImport: ['base', 'resp', 'store', 'topology', 'client'],
    packages: [],
  },
  testing: {
    pure: false,
    mayImport: ['base', 'resp', 'store', 'topology', 'cluster', 'server', 'client'],
    packages: [],
  },
  cli: {
    pure: false,
    mayImport: ['base', 'resp', 'store', 'topology', 'cluster', 'lru', 'server', 'client'],
    packages: ['commander', 'pino', 'pino-pretty', 'smol-toml'],
  },
};

/** The innermost layer of a path. Without a layer: its folder in src/, or '' outside of src/. */
export function layerOf(path, table = layers) {
  if (!path.startsWith('src/')) return '';
  const folders = path.split('/').slice(1, -1);
  for (let depth = folders.length; depth > 0; depth--) {
    const name = folders.slice(0, depth).join('/');
    if (Object.hasOwn(table, name)) return name;
  }
  return path.split('/')[1];
}

/** The layers in the folder of this one. */
export function layersInside(layer, table = layers) {
  return Object.keys(table).filter((name) => name.startsWith(`${layer}/`));
}

/** The layers of src/ and what each may import. The tests compare both the compiler and Biome with this table. */
export const allowedImports: Readonly<Record<string, readonly string[]>> = {
  base: [],
  resp: ['base'],
  store: ['base'],
  topology: ['base'],
  cluster: ['base', 'topology'],
  lru: ['base', 'store'],
  server: ['base', 'resp', 'store', 'topology', 'cluster'],
  client: ['base', 'resp', 'store', 'topology'],
  metrics: ['base', 'resp', 'store', 'topology', 'client'],
  adapters: ['base', 'resp', 'store', 'topology', 'client'],
  testing: ['base', 'resp', 'store', 'topology', 'cluster', 'server', 'client'],
  dashboard: ['base'],
  cli: ['base', 'resp', 'store', 'topology', 'cluster', 'lru', 'server', 'client', 'dashboard'],
};

export const layers = Object.keys(allowedImports);

/** These layers use no clock, timers, randomness, promises or Node.js modules. */
export const pureLayers = ['base', 'resp', 'store', 'topology', 'cluster'];

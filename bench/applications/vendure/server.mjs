/** Starts Vendure, a shop on TypeORM, which keeps its connections in a `pg.Pool`. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

process.env.VENDURE_DISABLE_TELEMETRY = 'true';
const require = createRequire(import.meta.url);
const vendure = require('@vendure/core');
const sample = (name) => require.resolve(`@vendure/create/assets/${name}`);

/** This is the only change to the application. */
export function track(app, followed) {
  followed.track(app.get(vendure.TransactionalConnection).rawConnection.driver.master, { cache: true });
}

export async function start({ port, databaseUrl }, synchronize = false) {
  const app = await vendure.bootstrap(configuration(port, databaseUrl, synchronize));
  await app.get(vendure.JobQueueService).start();
  return app;
}

/** Creates the schema, imports Vendure's sample data, and leaves the server running. */
export function install(task) {
  const { populate } = require('@vendure/core/cli');
  return populate(() => start(task, true), sample('initial-data.json'), sample('products.csv'));
}

function configuration(port, url, synchronize) {
  return {
    apiOptions: { hostname: '127.0.0.1', port },
    authOptions: {
      tokenMethod: 'bearer',
      superadminCredentials: { identifier: 'admin', password: 'benchmark' },
    },
    dbConnectionOptions: { type: 'postgres', url, synchronize },
    paymentOptions: { paymentMethodHandlers: [vendure.dummyPaymentHandler] },
    plugins: [vendure.DefaultSearchPlugin.init({ bufferUpdates: false, indexStockStatus: true })],
    logger: new vendure.DefaultLogger({ level: vendure.LogLevel.Error }),
    importExportOptions: { importAssetsDir: sample('products.csv').replace('products.csv', 'images') },
    assetOptions: { assetPreviewStrategy: new UnservedImages(), assetStorageStrategy: new UnservedImages() },
  };
}

/** The pages name their images, but nobody fetches them, so this takes the place of the asset server. */
class UnservedImages {
  generatePreviewImage = async (_context, _type, data) => data;
  fileExists = async () => false;
  writeFileFromStream = async (name) => name;
  writeFileFromBuffer = async (name) => name;
  readFileToBuffer = async (name) => readFileSync(sample(`images/${name}`));
}

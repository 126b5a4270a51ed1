/** Reads the catalog on a connection of the test, so that it can include changes which have not been committed. */
import type pg from 'pg';
import { Catalog } from '#src/postgres/catalog/catalog.pure.js';
import { catalogQuery } from '#src/postgres/catalog/catalog-queries.js';
import { Description, FactsBuilder } from '#src/postgres/catalog/descriptions.js';

export async function describedCatalog(client: pg.Client): Promise<Catalog> {
  const { rows } = await client.query({ text: catalogQuery('nuthatch'), values: ['{}'], rowMode: 'array' });
  const builder = new FactsBuilder();
  for (const description of rows.map(([line]) => new Description(line)).sort((a, b) => a.oid - b.oid))
    builder.add(description);
  return new Catalog(builder.finish());
}

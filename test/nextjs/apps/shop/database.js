import { cacheLife, cacheTag } from 'next/cache';

/** Reads a row from the test's database. The reply holds the row's value and the number of the query. */
export async function query(row, options = { cache: 'no-store' }) {
  const response = await fetch(`${process.env.DATABASE_URL}/${row}`, options);
  return response.text();
}

export async function cachedQuery(row) {
  'use cache';
  cacheLife('max');
  cacheTag(row);
  if (row === 'tagged') cacheTag(...Array.from({ length: 127 }, (_, i) => `tag:${i}`));
  return query(row);
}

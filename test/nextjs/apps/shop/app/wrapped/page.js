import { cacheLife } from 'next/cache';
import { query } from '../../database.js';

async function wrappedFetch() {
  'use cache';
  cacheLife('max');
  return query('wrapped', { cache: 'force-cache', next: { tags: ['wrapped'] } });
}

export default async function Wrapped() {
  return <h1>{await wrappedFetch()}</h1>;
}

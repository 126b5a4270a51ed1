import { connection } from 'next/server';
import { Suspense } from 'react';
import { readDirectly } from '../../data-cache.js';
import { cachedQuery } from '../../database.js';

async function Price() {
  await connection();
  return <h1>{await readDirectly('direct')}</h1>;
}

/** A page that reads the cache directly. Invalidating the tag `shell` makes Next.js prerender it again. */
export default async function Direct() {
  return (
    <main>
      <h2>{await cachedQuery('shell')}</h2>
      <Suspense>
        <Price />
      </Suspense>
    </main>
  );
}

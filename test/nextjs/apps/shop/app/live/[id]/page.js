import { connection } from 'next/server';
import { Suspense } from 'react';
import { cachedQuery } from '../../../database.js';

async function Price({ searchParams }) {
  await connection();
  const { row } = await searchParams;
  return <h1>{await cachedQuery(row)}</h1>;
}

/** A page that is rendered for each request, and uses a cached function. */
export default function Live({ searchParams }) {
  return (
    <Suspense>
      <Price searchParams={searchParams} />
    </Suspense>
  );
}

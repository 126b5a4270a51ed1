import { Suspense } from 'react';
import { cachedQuery } from '../../../database.js';

export function generateStaticParams() {
  return [{ id: 'top' }];
}

async function Price({ params }) {
  return <h1>{await cachedQuery(`shelf-${(await params).id}`)}</h1>;
}

/** A page with a fallback shell, which Next.js serves whenever the cache lacks the page itself. */
export default function Shelf({ params }) {
  return (
    <Suspense>
      <Price params={params} />
    </Suspense>
  );
}

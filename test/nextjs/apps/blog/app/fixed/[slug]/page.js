import { cachedQuery } from '../../cached-query.js';

export const dynamicParams = false;

export function generateStaticParams() {
  return [{ slug: 'about' }, { slug: 'news' }, { slug: 'café?' }];
}

export default async function Fixed({ params }) {
  return <h1>{await cachedQuery((await params).slug)}</h1>;
}

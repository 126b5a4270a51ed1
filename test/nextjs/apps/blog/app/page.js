import { cachedQuery } from './cached-query.js';

export default async function Home() {
  return <h1>{await cachedQuery('home')}</h1>;
}

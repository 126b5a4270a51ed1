import { cachedQuery } from '../../../database.js';

export async function GET() {
  return new Response(`<h1>${await cachedQuery('route')}</h1>`);
}

import { query } from '../../../database.js';

export const dynamic = 'force-static';

export async function GET() {
  return new Response(`<h1>${await query('feed')}</h1>`);
}

import { query } from '../../database.js';

export default async function Fetched() {
  return <h1>{await query('fetched', { cache: 'force-cache', next: { tags: ['fetched'] } })}</h1>;
}

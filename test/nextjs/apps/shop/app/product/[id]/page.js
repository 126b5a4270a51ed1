import { updateTag } from 'next/cache';
import { cachedQuery, query } from '../../../database.js';

export function generateStaticParams() {
  return [{ id: 'built' }];
}

/** A page that is cached as a whole. */
export default async function Product({ params }) {
  const { id } = await params;
  async function raisePrice() {
    'use server';
    await query(`${id}?raise`);
    updateTag(id);
  }
  return (
    <form action={raisePrice}>
      <h1>{await cachedQuery(id)}</h1>
      <button type="submit">Raise the price</button>
    </form>
  );
}

import { notFound } from 'next/navigation';
import { isDraft, query } from '../../../database.js';

export const revalidate = 3600;

export function generateStaticParams() {
  return [{ id: 'built' }, { id: 'draft' }];
}

export default async function Article({ params }) {
  const { id } = await params;
  const content = await query(`article-${id}`);
  if (isDraft(id, content)) notFound();
  return <h1>{content}</h1>;
}

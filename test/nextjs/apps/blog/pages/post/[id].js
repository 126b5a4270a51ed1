import { isDraft, query } from '../../database.js';

export function getStaticPaths() {
  return { paths: ['/post/built', '/post/draft'], fallback: false };
}

export async function getStaticProps({ params }) {
  const content = await query(`post-${params.id}`);
  return isDraft(params.id, content) ? { notFound: true } : { props: { content } };
}

export default function Post({ content }) {
  return <h1>{content}</h1>;
}

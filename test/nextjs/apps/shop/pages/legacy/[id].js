export function getStaticPaths() {
  return { paths: [], fallback: true };
}

export async function getStaticProps({ params }) {
  const response = await fetch(`${process.env.DATABASE_URL}/${params.id}`);
  return { props: { text: await response.text() }, revalidate: 3_600 };
}

export default function Legacy({ text = 'loading' }) {
  return <h1>{text}</h1>;
}

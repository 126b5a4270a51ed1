/** The requests of a storefront and of its staff to Vendure's GraphQL APIs. See `Api` in traffic.ts. */
import { setTimeout } from 'node:timers/promises';

const CARD = `totalItems facetValues { count facetValue { id name facet { id name } } }
  items { productId productName slug productAsset { preview } priceWithTax { ... on PriceRange { min max } } }`;
const SEARCH = `query ($input: SearchInput!) { search(input: $input) { ${CARD} } }`;
const ORDER = `id code totalQuantity subTotalWithTax totalWithTax taxSummary { description taxTotal }
  lines { id quantity linePriceWithTax featuredAsset { preview } productVariant { id name product { slug } } }`;
const REVISION = /^Revision (\d+)/;

export const headersOf = (token) => ({ authorization: `Bearer ${token}` });

export const reads = {
  async product(call, { item: product }) {
    const page = await shop(
      call,
      `query ($slug: String!) { product(slug: $slug) {
        id name description featuredAsset { preview } assets { preview }
        collections { slug breadcrumbs { name slug } } facetValues { name facet { name } }
        variants { id name sku price priceWithTax currencyCode stockLevel options { name } } } }`,
      { slug: product.slug },
    );
    const { description, variants } = page.product;
    const price = variants.find(({ id }) => id === product.variant).price - product.price;
    return { page, price, description: Number(REVISION.exec(description)?.[1] ?? 0) };
  },
  async category(call, { group: category }) {
    const query = `query ($slug: String!, $input: SearchInput!) { search(input: $input) { ${CARD} }
      collection(slug: $slug) { name breadcrumbs { name slug } children { name slug featuredAsset { preview } } } }`;
    const input = { collectionSlug: category, groupByProduct: true, take: 12, sort: { name: 'ASC' } };
    return { page: await shop(call, query, { slug: category, input }) };
  },
  async search(call, { term }) {
    return { page: await shop(call, SEARCH, { input: { term, groupByProduct: true, take: 12 } }) };
  },
  async menu(call) {
    const query =
      '{ collections(options: { topLevelOnly: true }) { items { name slug featuredAsset { preview } } } }';
    return { page: await shop(call, query) };
  },
  async cart(call) {
    const page = await shop(call, `{ activeOrder { ${ORDER} } }`);
    return { page, cart: page.activeOrder.totalQuantity - 1 };
  },
  async account(call) {
    const page = await shop(
      call,
      '{ activeCustomer { firstName lastName emailAddress addresses { city } } }',
    );
    return { page, profile: Number(page.activeCustomer.lastName) };
  },
};

export const writes = {
  cart: (call, { item: product }) =>
    shop(
      call,
      `mutation ($id: ID!) { addItemToOrder(productVariantId: $id, quantity: 1) {
        ... on Order { ${ORDER} } ... on ErrorResult { message } } }`,
      {
        id: product.variant,
      },
    ),
  profile: (call, _, version) =>
    shop(call, `mutation { updateCustomer(input: { lastName: "${version}" }) { id } }`),
  price: (call, { item: product }, version) =>
    admin(
      call,
      'mutation ($input: UpdateProductVariantInput!) { updateProductVariants(input: [$input]) { id } }',
      {
        input: { id: product.variant, price: product.price + version },
      },
    ),
  description: (call, { item: product }, version) =>
    admin(call, 'mutation ($input: UpdateProductInput!) { updateProduct(input: $input) { id } }', {
      input: {
        id: product.id,
        translations: [{ languageCode: 'en', description: `Revision ${version}. ${product.description}` }],
      },
    }),
};

export async function seed(callAs, customerCount) {
  const login = async (api, name) => {
    const query = `mutation { login(username: "${name}", password: "benchmark") { __typename } }`;
    return (await callAs()(api, { query })).headers['vendure-auth-token'];
  };
  const staff = await login('/admin-api', 'admin');
  const call = callAs(staff);
  await admin(call, 'mutation { reindex { id } }');
  const unfinished = '{ jobs(options: { filter: { isSettled: { eq: false } } }) { items { isSettled } } }';
  while ((await admin(call, unfinished)).jobs.items.some((job) => !job.isSettled)) await setTimeout(200);
  const found = await shop(
    callAs(),
    `{ collections { items { slug } }
      products(options: { sort: { id: ASC } }) { items { id name slug description variants { id price } } } }`,
  );
  const products = found.products.items.map(({ variants: [first], ...product }) => ({
    ...product,
    variant: first.id,
    price: first.price,
  }));
  const customers = [];
  for (let n = 0; n < customerCount; n++) {
    const input = `{ emailAddress: "${n}@example.com", firstName: "Customer ${n}", lastName: "0" }`;
    await admin(call, `mutation { createCustomer(input: ${input}, password: "benchmark") { __typename } }`);
    customers.push({ token: await login('/shop-api', `${n}@example.com`) });
    await writes.cart(callAs(customers[n].token), { item: products[n] });
  }
  return {
    staff,
    items: products,
    groups: found.collections.items.map(({ slug }) => slug),
    users: customers,
  };
}

const shop = (call, query, variables) => graphql(call, '/shop-api', query, variables);
const admin = (call, query, variables) => graphql(call, '/admin-api', query, variables);

async function graphql(call, path, query, variables) {
  const { data, errors } = (await call(path, { query, variables })).body;
  // A mutation that is refused, for example for lack of stock, has a message in place of its result.
  const message = errors?.[0].message ?? Object.values(data)[0]?.message;
  if (message) throw new Error(`Vendure has answered with an error: ${message}`);
  return data;
}

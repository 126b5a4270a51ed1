/** The requests of a storefront and of its staff to Medusa's REST APIs. See `Api` in traffic.ts. */
import { readFileSync } from 'node:fs';
import { parse } from 'csv-parse/sync';

const REVISION = /^Revision (\d+)/;
const CARDS = 'limit=12&order=title&fields=title,handle,thumbnail,*variants.calculated_price';

export const headersOf = (token) => ({ authorization: `Bearer ${token}` });

export const reads = {
  async product(call, { seed: shop, item: product }) {
    const fields = '*variants.calculated_price,%2Bvariants.inventory_quantity,*categories';
    const page = await store(
      call,
      shop,
      `products?handle=${product.slug}&region_id=${shop.region}&fields=${fields}`,
    );
    const [{ description, variants }] = page.products;
    const price =
      variants.find(({ id }) => id === product.variant).calculated_price.calculated_amount - product.price;
    return { page, price, description: Number(REVISION.exec(description)?.[1] ?? 0) };
  },
  async category(call, { seed: shop, group: category }) {
    return {
      page: await store(call, shop, `products?category_id=${category}&region_id=${shop.region}&${CARDS}`),
    };
  },
  async search(call, { seed: shop, term }) {
    return { page: await store(call, shop, `products?q=${term}&region_id=${shop.region}&${CARDS}`) };
  },
  async menu(call, { seed: shop }) {
    return { page: await store(call, shop, 'product-categories?fields=name,handle,*category_children') };
  },
  async cart(call, { seed: shop, user: customer }) {
    const page = await store(call, shop, `carts/${customer.cart}`);
    return { page, cart: page.cart.items.reduce((sum, item) => sum + item.quantity, -1) };
  },
  async account(call, { seed: shop }) {
    const page = await store(call, shop, 'customers/me');
    return { page, profile: Number(page.customer.last_name) };
  },
};

export const writes = {
  cart: (call, { seed: shop, user: customer, item: product }) =>
    store(call, shop, `carts/${customer.cart}/line-items`, { variant_id: product.variant, quantity: 1 }),
  profile: (call, { seed: shop }, version) => store(call, shop, 'customers/me', { last_name: `${version}` }),
  price: (call, { item: product }, version) =>
    call(`/admin/products/${product.id}/variants/${product.variant}`, {
      prices: [{ currency_code: 'eur', amount: product.price + version }],
    }),
  description: (call, { item: product }, version) =>
    call(`/admin/products/${product.id}`, { description: `Revision ${version}. ${product.description}` }),
};

export async function seed(callAs, customerCount) {
  const authenticate = async (path, email) =>
    (await callAs()(`/auth/${path}`, { email, password: 'benchmark' })).body.token;
  const staff = await authenticate('user/emailpass', 'admin@example.com');
  const admin = async (path, body) => (await callAs(staff)(`/admin/${path}`, body)).body;
  const [channel] = (await admin('sales-channels')).sales_channels;
  const { region } = await admin('regions', { name: 'Europe', currency_code: 'eur', countries: ['de'] });
  const { api_key: key } = await admin('api-keys', { title: 'Storefront', type: 'publishable' });
  await admin(`api-keys/${key.id}/sales-channels`, { add: [channel.id] });
  const { stock_location: location } = await admin('stock-locations', { name: 'Warehouse' });
  await admin(`stock-locations/${location.id}/sales-channels`, { add: [channel.id] });

  const [categories, products] = [new Map(), []];
  for (const { name, slug, description, assets, facets, variants } of sampleProducts()) {
    const names = [...facets.matchAll(/category:([^|]+)/g)].map((match) => match[1]);
    for (const name of names.filter((one) => !categories.has(one)))
      categories.set(
        name,
        (await admin('product-categories', { name, handle: `c${categories.size}`, is_active: true }))
          .product_category.id,
      );
    const { product } = await admin('products', {
      title: name,
      handle: slug,
      description,
      status: 'published',
      images: assets.split('|').map((file) => ({ url: `/images/${file}` })),
      categories: names.map((one) => ({ id: categories.get(one) })),
      sales_channels: [{ id: channel.id }],
      options: [{ title: 'Model', values: variants.map(({ title }) => title) }],
      variants: variants.map(({ title, price }) => ({
        title,
        options: { Model: title },
        prices: [{ currency_code: 'eur', amount: price }],
      })),
    });
    const [{ id: variant, prices }] = product.variants;
    products.push({ id: product.id, name, slug, description, variant, price: prices[0].amount });
  }
  const { inventory_items: items } = await admin('inventory-items?limit=1000');
  const create = items.map(({ id }) => ({
    inventory_item_id: id,
    location_id: location.id,
    stocked_quantity: 1e6,
  }));
  await admin('inventory-items/location-levels/batch', { create });

  const shop = {
    staff,
    key: key.token,
    region: region.id,
    items: products,
    groups: [...categories.values()],
    users: [],
  };
  for (let n = 0; n < customerCount; n++) {
    const email = `${n}@example.com`;
    const registration = await authenticate('customer/emailpass/register', email);
    await store(callAs(registration), shop, 'customers', {
      email,
      first_name: `Customer ${n}`,
      last_name: '0',
    });
    const token = await authenticate('customer/emailpass', email);
    const items = [{ variant_id: products[n].variant, quantity: 1 }];
    const { cart } = await store(callAs(token), shop, 'carts', { region_id: region.id, items });
    shop.users.push({ token, cart: cart.id });
  }
  return shop;
}

/** Medusa's packages have no sample data, so it sells Vendure's products. A row without a name is a further variant. */
function sampleProducts() {
  const file = new URL('node_modules/@vendure/create/assets/products.csv', import.meta.url);
  const products = [];
  for (const row of parse(readFileSync(file), { columns: true, trim: true })) {
    if (row.name) products.push({ ...row, variants: [] });
    products.at(-1).variants.push({ title: row.optionValues || 'Standard', price: Math.round(row.price) });
  }
  return products;
}

async function store(call, shop, path, body) {
  return (await call(`/store/${path}`, body, { 'x-publishable-api-key': shop.key })).body;
}

/** Fills the database, unless it is filled already. */
import { families, makePaints } from './paints.mjs';

/** Rows of one INSERT, which takes some MB. */
const BATCH = 10_000;
/** The advisory lock with which one of several shops fills their database. */
const LOCK = 7_205_011;

/**
 * @param {import('./database.mjs').Database} database
 * @param {readonly { name: string, hex: string }[]} colors
 * @param {(text: string) => void} say
 */
export async function seed(database, colors, say) {
  const { paints, reviews } = makePaints(colors);
  await database.transaction(async (query) => {
    await query('SELECT pg_advisory_xact_lock($1)', [LOCK]);
    /** @param {string} table */
    const has = async (table) =>
      (await query('SELECT to_regclass($1) IS NOT NULL AS exists', [`paint_shop.${table}`]))[0].exists;
    const isFilled = await has('reviews');
    if (!isFilled) await query('CREATE SCHEMA IF NOT EXISTS paint_shop', []);
    // A database that an earlier version of the shop has filled lacks this table.
    if (!(await has('trial_prices'))) await query(TRIAL_PRICES, []);
    if (isFilled) return;
    say(`Filling the database with ${paints.length} paints and ${reviews.length} reviews.`);
    for (const statement of SCHEMA) await query(statement, []);
    /** @param {string} table @param {Record<string, string>} columns @param {readonly Record<string, unknown>[]} rows */
    const insert = async (table, columns, rows) => {
      const lists = Object.values(columns).map((type, index) => `$${index + 1}::${type}[]`);
      for (let at = 0; at < rows.length; at += BATCH) {
        const batch = rows.slice(at, at + BATCH);
        const values = Object.keys(columns).map((name) => batch.map((row) => row[name]));
        await query(`INSERT INTO paint_shop.${table} SELECT * FROM unnest(${lists.join(', ')})`, values);
      }
    };
    const categories = families.map((family, index) => ({ id: index + 1, ...family }));
    await insert('categories', { id: 'int', slug: 'text', name: 'text' }, categories);
    const ofProducts = { id: 'int', name: 'text', hex: 'text', categoryId: 'int', priceCents: 'int' };
    await insert('products', ofProducts, paints);
    await insert('stock', { id: 'int', tins: 'int' }, paints);
    const ofReviews = { id: 'int', productId: 'int', stars: 'int', author: 'text', text: 'text' };
    await insert('reviews', ofReviews, reviews);
    for (const statement of INDEXES) await query(statement, []);
  });
}

const TRIAL_PRICES = 'CREATE TABLE paint_shop.trial_prices (id text PRIMARY KEY, price_cents int NOT NULL)';

const SCHEMA = [
  'CREATE TABLE paint_shop.categories (id int PRIMARY KEY, slug text NOT NULL UNIQUE, name text NOT NULL)',
  `CREATE TABLE paint_shop.products (
     id int PRIMARY KEY, name text NOT NULL, hex text NOT NULL,
     category_id int NOT NULL REFERENCES paint_shop.categories, price_cents int NOT NULL CHECK (price_cents > 0))`,
  'CREATE TABLE paint_shop.stock (product_id int PRIMARY KEY REFERENCES paint_shop.products, tins int NOT NULL)',
  `CREATE TABLE paint_shop.reviews (
     id int PRIMARY KEY, product_id int NOT NULL REFERENCES paint_shop.products,
     stars int NOT NULL CHECK (stars BETWEEN 1 AND 5), author text NOT NULL, text text NOT NULL)`,
];

const INDEXES = [
  'CREATE INDEX ON paint_shop.products (category_id)',
  'CREATE INDEX ON paint_shop.products (lower(name) text_pattern_ops)',
  'CREATE INDEX ON paint_shop.reviews (product_id)',
  'ANALYZE paint_shop.categories, paint_shop.products, paint_shop.stock, paint_shop.reviews',
];

import { get } from 'node:http';
import { text } from 'node:stream/consumers';

/** Reads a row from the test's database. It does not use `fetch`, so Next.js does not cache the result. */
export function query(row) {
  return new Promise((resolve, reject) => {
    get(`${process.env.DATABASE_URL}/${row}`, (response) => resolve(text(response))).on('error', reject);
  });
}

/** A draft is published by the first change of its row. */
export function isDraft(id, content) {
  return id === 'draft' && content === 'price 1';
}

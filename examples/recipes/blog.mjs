// An ordinary Drizzle program, which knows nothing about a cache. ../postgres.mjs runs it with and without one.
import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';

const authors = pgTable('authors', { id: integer().primaryKey(), name: text() });
const posts = pgTable('posts', { id: integer().primaryKey(), title: text(), authorId: integer('author_id') });

export function createBlog(pool) {
  const db = drizzle(pool);
  return {
    async viewPost(id) {
      const [post] = await db.select().from(posts).where(eq(posts.id, id));
      const [author] = await db.select().from(authors).where(eq(authors.id, post.authorId));
      return `${post.title}, by ${author.name}`;
    },
    async renamePost(id, title) {
      await db.update(posts).set({ title }).where(eq(posts.id, id));
    },
  };
}

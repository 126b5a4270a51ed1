/**
 * Returns a query whose result differs after every schema change that can change the rows of a published table, or end their
 * publication. It hashes only the versions of the catalog's rows, so it takes a fraction of the time of `catalogQuery`, and can
 * run before every confirmation of a mark. A needless difference, as after the order of the rows has changed, costs only one
 * `catalogQuery`. Like that query, it turns off the JIT compiler.
 *
 * @param publication Consists of word characters.
 */
export const catalogVersionQuery = (publication: string): string => `
SET LOCAL jit = off;
WITH RECURSIVE tree AS (
  SELECT r.prrelid AS oid, true AS is_root, concat(p.xmin, '/', r.xmin) AS link
  FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE p.pubname = '${publication}'
  UNION ALL
  SELECT i.inhrelid, false, i.xmin::text FROM tree t JOIN pg_inherits i ON i.inhparent = t.oid
)
SELECT encode(sha256(array_send(ARRAY(
  SELECT concat_ws(' ', c.oid, t.link, c.xmin, c.relfilenode, CASE WHEN t.is_root THEN concat(
    (SELECT xmin FROM pg_namespace WHERE oid = c.relnamespace),
    ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
    ARRAY(SELECT oid FROM pg_attrdef WHERE adrelid = c.oid)) END)
  FROM tree t JOIN pg_class c ON c.oid = t.oid))), 'hex')`;

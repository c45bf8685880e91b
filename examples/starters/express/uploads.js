// Keeps an uploaded file in the database until its event, so that each server can read it.
// For large files, write these four functions for an object store.
import { buffer } from 'node:stream/consumers';
import { sql } from './db.js';

export const storage = {
  put: async (key, chunks) => sql`INSERT INTO uploads VALUES (${key}, ${await buffer(chunks)})`,
  get: async (key) => Buffer.from((await sql`SELECT data FROM uploads WHERE id = ${key}`)[0].data),
  delete: (key) => sql`DELETE FROM uploads WHERE id = ${key}`,
  list: async (prefix) =>
    (await sql`SELECT id FROM uploads WHERE id LIKE ${`${prefix}%`}`).map((row) => row.id),
};

// The database and its tables: the PostgreSQL of DATABASE_URL, or else SQLite.
import Database from 'libsql';
import pg from 'pg';

const { DATABASE_URL, STATE_DIRECTORY = '.' } = process.env;
const ID = DATABASE_URL ? 'SERIAL PRIMARY KEY' : 'INTEGER PRIMARY KEY AUTOINCREMENT';
const TABLES = `
  CREATE TABLE IF NOT EXISTS users (
    id ${ID}, name TEXT NOT NULL, salt TEXT NOT NULL, hash TEXT NOT NULL);
  CREATE UNIQUE INDEX IF NOT EXISTS users_by_name ON users (lower(name));
  CREATE TABLE IF NOT EXISTS sessions (
    id TEXT PRIMARY KEY, owner INTEGER NOT NULL REFERENCES users, expires BIGINT NOT NULL);
  CREATE TABLE IF NOT EXISTS removals (
    id ${ID}, owner INTEGER NOT NULL, namespace TEXT NOT NULL, created BIGINT NOT NULL,
    due BIGINT NOT NULL);
  CREATE INDEX IF NOT EXISTS removals_of_owner ON removals (owner);
  CREATE TABLE IF NOT EXISTS teams (id ${ID}, name TEXT NOT NULL, invitation TEXT NOT NULL UNIQUE);
  CREATE TABLE IF NOT EXISTS members (
    member INTEGER NOT NULL REFERENCES users, team INTEGER NOT NULL REFERENCES teams,
    PRIMARY KEY (member, team));
  CREATE TABLE IF NOT EXISTS cards (
    id ${ID}, team INTEGER NOT NULL REFERENCES teams, author INTEGER NOT NULL REFERENCES users,
    assignee INTEGER REFERENCES users, title TEXT NOT NULL, stage INTEGER NOT NULL DEFAULT 0);
  CREATE INDEX IF NOT EXISTS cards_of_team ON cards (team);
  CREATE TABLE IF NOT EXISTS reports (
    team INTEGER PRIMARY KEY REFERENCES teams, job BIGINT, summary TEXT);
  CREATE TABLE IF NOT EXISTS uploads (id TEXT PRIMARY KEY, data BYTEA NOT NULL);
  CREATE TABLE IF NOT EXISTS profiles (
    owner INTEGER PRIMARY KEY REFERENCES users, about TEXT NOT NULL,
    photo BYTEA, photo_type TEXT, photo_key TEXT);
  CREATE TABLE IF NOT EXISTS answers (
    id ${ID}, team INTEGER NOT NULL REFERENCES teams, owner INTEGER NOT NULL REFERENCES users,
    question TEXT NOT NULL, text TEXT NOT NULL DEFAULT '', running BOOLEAN NOT NULL DEFAULT TRUE,
    failed BOOLEAN NOT NULL DEFAULT FALSE);
  CREATE INDEX IF NOT EXISTS answers_of_owner ON answers (owner, team);`;

/**
 * await sql`… WHERE id = ${id}` returns the rows of a statement. The values are parameters.
 *
 * await together((sql, tx) => …) commits a statement together with its jobs and messages, which
 * need `tx`. SQLite can't store those, so it has no `tx`, and commits each statement at once.
 */
export const { sql, together } = DATABASE_URL ? await openPostgres() : openSqlite();

async function openPostgres() {
  // With this option, `sslmode` has the meaning that it has for psql.
  const option = `${DATABASE_URL.includes('?') ? '&' : '?'}uselibpqcompat=true`;
  // Server, worker and node then fit into 20 connections, also during a deployment.
  const max = Number(process.env.DATABASE_CONNECTIONS ?? 3);
  const pool = new pg.Pool({ connectionString: DATABASE_URL + option, max, allowExitOnIdle: true });
  // Without these listeners, a lost connection would end the process.
  pool.on('connect', (client) => client.on('error', (error) => console.error(error.message)));
  pool.on('error', () => {});
  // Servers that start at the same time take turns.
  await pool.query(`SELECT pg_advisory_xact_lock(hashtext('tables')); ${TABLES}`);

  const storable = (it) => (typeof it === 'string' ? it.replaceAll('\0', '\uFFFD') : it);
  const sqlOf = (client) => async (strings, ...values) => {
    const text = strings.reduce((before, part, number) => `${before}$${number}${part}`);
    return (await client.query(text, values.map(storable))).rows;
  };
  async function together(work) {
    const tx = await pool.connect();
    try {
      await tx.query('BEGIN');
      await work(sqlOf(tx), tx);
      await tx.query('COMMIT');
      tx.release();
    } catch (error) {
      tx.release(true); // Closing the connection rolls back.
      throw error;
    }
  }
  return { sql: sqlOf(pool), together };
}

function openSqlite() {
  const db = new Database(process.env.DATABASE ?? `${STATE_DIRECTORY}/db.sqlite3`);
  db.exec('PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 5000; PRAGMA foreign_keys = ON');
  db.exec(TABLES);
  const sql = async (strings, ...values) =>
    db.prepare(strings.join('?')).all(values.map((value) => value ?? null));
  return { sql, together: (work) => work(sql) };
}

/** PostgreSQL refuses an id that is no integer. No row has the id 0. */
export const idOf = (text) => (/^\d{1,9}$/.test(text) ? Number(text) : 0);

export function teamsOf(user) {
  return sql`
    SELECT teams.* FROM teams JOIN members ON team = id WHERE member = ${user} ORDER BY id`;
}

export async function isMember(user, team) {
  return (await sql`SELECT 1 FROM members WHERE member = ${user} AND team = ${team}`).length > 0;
}

// The SQLite database and its tables.
import Database from 'libsql';

const db = new Database(process.env.DATABASE ?? 'db.sqlite3');
db.exec(`
  PRAGMA journal_mode = WAL;
  PRAGMA busy_timeout = 5000;
  PRAGMA foreign_keys = ON;
  CREATE TABLE IF NOT EXISTS users (
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE COLLATE NOCASE,
    salt TEXT NOT NULL, hash TEXT NOT NULL);
  CREATE TABLE IF NOT EXISTS sessions (
    id TEXT PRIMARY KEY, user INTEGER NOT NULL REFERENCES users, expires INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS teams (
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL, invitation TEXT NOT NULL UNIQUE);
  CREATE TABLE IF NOT EXISTS members (
    user INTEGER NOT NULL REFERENCES users, team INTEGER NOT NULL REFERENCES teams,
    PRIMARY KEY (user, team));
  CREATE TABLE IF NOT EXISTS cards (
    id INTEGER PRIMARY KEY AUTOINCREMENT, team INTEGER NOT NULL REFERENCES teams,
    author INTEGER NOT NULL REFERENCES users, title TEXT NOT NULL,
    stage INTEGER NOT NULL DEFAULT 0);
  CREATE INDEX IF NOT EXISTS cards_of_team ON cards (team);
`);

/** Runs a statement, and returns its rows. The values are parameters: sql`… WHERE id = ${id}`. */
export function sql(strings, ...values) {
  return db.prepare(strings.join('?')).all(values.map((value) => value ?? null));
}

export function teamsOf(user) {
  return sql`SELECT teams.* FROM teams JOIN members ON team = id WHERE user = ${user} ORDER BY id`;
}

export function isMember(user, team) {
  return sql`SELECT 1 FROM members WHERE user = ${user} AND team = ${team}`.length > 0;
}

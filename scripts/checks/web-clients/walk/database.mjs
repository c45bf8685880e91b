// The starter's database, as the judge of a walk. Triggers note each write, also one that changes
// nothing, so a repeated event can't hide.
import { createRequire } from "node:module";

const { Pool } = createRequire(new URL("../../../../clients/typescript/", import.meta.url))("pg");
const NAMES = {
  django: { cards: "teams_card", members: "teams_team_members", member: "user_id", team: "team_id", author: "author_id", assignee: "assignee_id" },
  express: { cards: "cards", members: "members", member: "member", team: "team", author: "author", assignee: "assignee" },
};

/** @typedef {{ id: number, title: string, stage: number, isAssigned: boolean }} Card */

export class Database {
  /** @param {"django" | "express"} kind */
  constructor(kind) {
    this.names = NAMES[kind];
  }

  async connect(connectionString) {
    this.pool = new Pool({ connectionString, max: 2 });
    const { cards, team, assignee } = this.names;
    const writes = [
      ["add", "INSERT", "NEW.title"],
      ["rename", "UPDATE OF title", "NEW.id || ' ' || NEW.title"],
      ["move", "UPDATE OF stage", "NEW.id || ' ' || NEW.stage"],
      ["assign", `UPDATE OF ${assignee}`, `NEW.id || ' ' || (NEW.${assignee} IS NOT NULL)`],
      ["delete", "DELETE", "OLD.id"],
    ];
    await this.pool.query(`CREATE TABLE writes (team BIGINT, what TEXT); ${writes.map(([name, event, details]) => `
      CREATE FUNCTION note_${name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO writes VALUES (coalesce(NEW.${team}, OLD.${team}), '${name} ' || ${details}); RETURN NULL; END $$;
      CREATE TRIGGER note_${name} AFTER ${event} ON ${cards} FOR EACH ROW EXECUTE FUNCTION note_${name}();`).join("")}`);
  }

  /**
   * Returns a team's cards, the newest first, and its writes, such as "move 7 2".
   * @returns {Promise<{ cards: Card[], writes: string[] }>}
   */
  async read(id) {
    const { cards, team, assignee } = this.names;
    const { rows } = await this.pool.query(`SELECT ARRAY(SELECT what FROM writes WHERE team = $1) AS writes, ARRAY(
      SELECT json_build_object('id', id, 'title', title, 'stage', stage, 'isAssigned', ${assignee} IS NOT NULL)
      FROM ${cards} WHERE ${team} = $1 ORDER BY id DESC) AS cards`, [id]);
    return rows[0];
  }

  // Adds a card as another window would.
  async addCard(id, title) {
    const { cards, members, member, team, author } = this.names;
    await this.pool.query(`WITH added AS (
      INSERT INTO ${cards} (${team}, ${author}, title, stage) SELECT ${team}, ${member}, $2, 0 FROM ${members} WHERE ${team} = $1)
      SELECT waxwing.publish('board', 'changed', namespace => $3)`, [id, title, `team-${id}`]);
  }

  async close() {
    await this.pool?.end();
  }
}

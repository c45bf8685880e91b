// Work in the background. A worker runs a job until it succeeds, so it may run twice.
import { Routes } from 'waxwing-client';
import { writeAnswer } from './answers.js';
import { change } from './board.js';
import { buildReport } from './report.js';

/** Adds a card for a new member. */
export function welcome({ team, user }) {
  const title = `Say hello to ${user.name}`;
  return change(team, 'board', (sql) => sql`
    INSERT INTO cards (team, author, title)
    SELECT team, member, ${title} FROM members WHERE team = ${team} AND member = ${user.id}
    AND NOT EXISTS (SELECT 1 FROM cards WHERE team = ${team} AND title = ${title})`);
}

export const jobs = new Routes()
  .job('default', 'welcome', ({ payload }) => welcome(payload))
  .job('default', 'report', buildReport)
  .job('default', 'answer', writeAnswer);

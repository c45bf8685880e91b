// The job that streams the answer of a language model to its user's page.
import timers from 'node:timers/promises';
import { output } from 'waxwing-client';
import { namespaceOf, waxwing } from './accounts.js';
import { sql } from './db.js';

const WORDS = 60;

/** Only parts that name this topic receive the streamed text. */
export const topicOf = (id) => `lv:answer:${id}`;

/** Replace this stand-in with the stream of your model. */
async function* askModel(question, signal) {
  yield `You asked: ${question}.`;
  for (let word = 1; word <= WORDS; word += 1) {
    await timers.setTimeout(100, null, { signal });
    yield ` ${word}`;
  }
}

export const failAnswer = (id) =>
  sql`UPDATE answers SET running = FALSE, failed = TRUE WHERE id = ${id} AND running`;

export function writeAnswer({ payload: { id }, namespace, signal }) {
  // The part renders when the output ends, so save the text inside this function.
  return output(topicOf(id), { namespace }, async (out) => {
    const [answer] = await sql`SELECT question FROM answers WHERE id = ${id} AND running`;
    if (!answer) return;
    let [text, count] = ['', 0];
    try {
      for await (const word of askModel(answer.question, signal)) {
        text += word;
        // A word is saved before it is shown, so "Stop" takes none away.
        const [saved] = await sql`
          UPDATE answers SET text = ${text} WHERE id = ${id} AND running RETURNING id`;
        if (!saved) return; // The user has clicked "Stop".
        out.text(word);
        out.progress(Math.min(count++ / WORDS, 1));
      }
    } catch (error) {
      // If this worker stops, the next one starts the answer again.
      if (!signal.aborted || signal.reason.code === 'timeout') await failAnswer(id);
      throw error;
    }
    await sql`UPDATE answers SET running = FALSE WHERE id = ${id}`;
  });
}

/** With SQLite, answers run in the server, and no worker repeats them after a restart. */
export async function endInterruptedAnswers() {
  if (process.env.DATABASE_URL) return;
  const ended = await sql`
    UPDATE answers SET running = FALSE, failed = TRUE WHERE running RETURNING id, team`;
  for (const { id, team } of ended) {
    await waxwing.publish(topicOf(id), {}, { namespace: namespaceOf({ id: team }) });
  }
}

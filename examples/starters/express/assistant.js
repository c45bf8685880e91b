// The live part that asks a question. A job appends the words of the answer without a render.
import { html, live, startWork } from 'waxwing-client';
import { failAnswer, topicOf } from './answers.js';
import { change, forMembers, unlessRemoved } from './board.js';
import { sql } from './db.js';
import { jobs } from './jobs.js';

async function newestAnswer(user, team) {
  const [answer] = await sql`
    SELECT * FROM answers WHERE owner = ${user} AND team = ${team} ORDER BY id DESC LIMIT 1`;
  return answer;
}

const stopAnswers = (sql, user, team) => sql`
  UPDATE answers SET running = FALSE WHERE owner = ${user} AND team = ${team} AND running`;

export const assistant = live('assistant', {
  state: { error: '' },
  // These topics decide whose text the page receives, so take no id from a form or a payload.
  async topics({ team }, state, { user }) {
    const answer = await newestAnswer(user, team);
    return [`assistant:${user}`, ...(answer ? [topicOf(answer.id)] : [])];
  },
  events: {
    ask: forMembers(async ({ args, state, user, namespace, form, keepForm }) => {
      const question = (form.get('question') ?? '').trim();
      if (!question) state.error = 'Write a question.';
      else state.error = [...question].length > 500 ? 'Use at most 500 characters.' : '';
      if (state.error) return keepForm();
      let id;
      await change(args.team, `assistant:${user}`, async (sql) => {
        await stopAnswers(sql, user, args.team);
        [{ id }] = await sql`
          INSERT INTO answers (team, owner, question) VALUES (${args.team}, ${user}, ${question})
          RETURNING id`;
      });
      await startWork(jobs, 'default', 'answer', { id }, { namespace }).catch(async (error) => {
        await failAnswer(id);
        throw error;
      });
    }),
    stop: forMembers(({ user, args: { team } }) =>
      change(team, `assistant:${user}`, (sql) => stopAnswers(sql, user, team))),
  },
  render: unlessRemoved(async ({ args, state, user }) => {
    const answer = await newestAnswer(user, args.team);
    return html`
      <section class="section">
        <h2>Assistant</h2>
        <form id="ask" phx-submit="ask">
          <div class="row">
            <input name="question" autocomplete="off" placeholder="Ask a question"
              aria-label="Question" aria-describedby="question-error">
            <button>Ask</button>
          </div>
          <p id="question-error" class="error" aria-live="polite">${state.error}</p>
        </form>
        ${answer?.running ? running(answer) : html`<div id="answer">${answer?.text}</div>`}
        ${answer?.failed ? FAILED : ''}
      </section>`;
  }),
});

const FAILED = html`<p class="error" role="alert">The answer has failed. Ask again.</p>`;

const running = ({ id, text }) => html`
  <div id="answer" data-waxwing-output="${topicOf(id)}">${text}</div>
  <div class="row">
    <progress data-waxwing-progress="${topicOf(id)}" max="1" aria-label="Answer"></progress>
    <button id="stop" class="quiet" phx-click="stop">Stop</button>
  </div>`;

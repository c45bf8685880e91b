// A long job, and the live part that starts it and shows its progress.
import { setTimeout as sleep } from 'node:timers/promises';
import { enqueue, html, jobTopic, live } from 'waxwing-client';
import { namespaceOf, waxwing } from './accounts.js';
import { change, forMembers, STAGES, unlessRemoved } from './board.js';
import { sql } from './db.js';

export async function buildReport({ payload, progress, signal }) {
  const steps = Number(process.env.REPORT_SECONDS ?? 10);
  for (let step = 1; step <= steps; step += 1) {
    await sleep(1000, null, { signal }); // Replace this line with your slow work.
    progress(Math.round((100 * step) / steps));
  }
  await summarize(sql, payload.team);
}

async function summarize(sql, team) {
  const cards = await sql`SELECT stage FROM cards WHERE team = ${team}`;
  const count = (name, stage) => `${cards.filter((it) => it.stage === stage).length} ${name}`;
  await sql`
    INSERT INTO reports (team, summary) VALUES (${team}, ${STAGES.map(count).join(', ')})
    ON CONFLICT (team) DO UPDATE SET summary = excluded.summary`;
}

async function reportOf(team) {
  return (await sql`SELECT job, summary FROM reports WHERE team = ${team}`)[0] ?? {};
}

/** The page also works if the job was cancelled, or if no node answers. */
async function findJob(team, id) {
  const log = (error) => void (error.code !== 'not_found' && console.error(error.message));
  return id && waxwing.job(id, { namespace: namespaceOf({ id: team }) }).catch(log);
}

const isBusy = (job) => job && !['done', 'failed'].includes(job.status);

export const report = live('report', {
  // Each progress of the job, and its end, renders the part.
  async topics({ team }) {
    const { job } = await reportOf(team);
    return job ? ['report', jobTopic(job)] : ['report'];
  },
  events: {
    build: forMembers(async ({ args: { team }, namespace }) => {
      // Another member may have started a report.
      if (isBusy(await findJob(team, (await reportOf(team)).job))) return;
      await change(team, 'report', async (sql, tx) => {
        if (!tx) return summarize(sql, team);
        const job = await enqueue(tx, 'default', 'report', { team }, { namespace, key: 'report' });
        await sql`
          INSERT INTO reports (team, job) VALUES (${team}, ${job})
          ON CONFLICT (team) DO UPDATE SET job = excluded.job`;
      });
    }),
  },
  render: unlessRemoved(async ({ args: { team } }) => {
    const saved = await reportOf(team);
    const job = await findJob(team, saved.job);
    let text = saved.summary?.toLowerCase() ?? 'No report yet.';
    if (isBusy(job)) text = 'Building the report…';
    else if (job?.status === 'failed') text = 'The report has failed.';
    return html`
      <div id="report" class="row">
        <span class="muted" role="status">${text}</span>
        ${isBusy(job)
          ? html`<progress max="100" value="${job.progress ?? 0}" aria-label="Report"></progress>`
          : html`<button id="build-report" class="quiet" phx-click="build">Build report</button>`}
      </div>`;
  }),
});

// The section Jobs, from /status/jobs. The page requests it only from a node with a database.

// The time between two requests. Each one counts rows in the database.
const JOBS_MS = 5_000;
// The database stops counting the jobs of a queue at this number.
const COUNTED_MAX = 10_000;
// Rows of the table of queues.
const QUEUES_MAX = 20;

const jobsState = {
  // The latest answer, or the error of the latest request.
  latest: null,
  error: null,
  // Creates the elements with the result of the last button.
  result: null,
  // The signal of the stream that the section belongs to. It aborts with the stream.
  watching: null,
  // Numbers the requests, so that a late answer does not replace a newer one.
  requests: 0,
};

// Requests the jobs for as long as the page watches the cluster with this signal.
async function watchJobs(signal) {
  if (jobsState.watching === signal) return;
  Object.assign(jobsState, { latest: null, error: null, result: null, watching: signal });
  while (!signal.aborted) {
    await readJobs();
    await pause(JOBS_MS, signal);
  }
}

async function readJobs() {
  const { watching: signal } = jobsState;
  const own = (jobsState.requests += 1);
  let change;
  try {
    const response = await request(`status/jobs?${query({ namespace: pageState.namespace })}`, { signal });
    change = { latest: await response.json(), error: null };
  } catch (error) {
    change = { latest: null, error };
  }
  if (signal.aborted || own !== jobsState.requests) return;
  Object.assign(jobsState, change);
  draw();
}

async function retryJob(button) {
  const { job, namespace } = button.dataset;
  button.disabled = true;
  try {
    await request("status/retry", { body: { namespace, id: Number(job) } });
    jobsState.result = () => [sign("ok", false), ` Job ${job} runs again.`];
  } catch (error) {
    jobsState.result = () => failure(error);
  }
  await readJobs();
}

const jobCount = count => `${number(count)}${count >= COUNTED_MAX ? "+" : ""}`;

function jobsSummary({ dispatcher, queues, outbox, outbox_oldest_seconds: outboxAge }) {
  // The node lists the queue with the longest wait first.
  const oldest = queues.find(queue => queue.oldest_seconds !== null && !queue.paused);
  return el(
    "p",
    {},
    dispatcher ? ["Node ", named(dispatcher), " dispatches. "] : [sign("warning"), " No node dispatches. "],
    oldest
      ? [`The oldest ready job has waited ${lasting(oldest.oldest_seconds)}, in `, named(oldest.name), ". "]
      : "No job waits for its turn. ",
    outbox ? `Messages in the outbox: ${jobCount(outbox)}, the oldest ${lasting(outboxAge)} old.` : "The outbox is empty.",
  );
}

function queuesTable(queues) {
  const rows = queues.slice(0, QUEUES_MAX).map(queue => [
    [
      named(queue.name),
      el("small", {}, " ", named(queue.namespace), queue.paused && ", paused", queue.pull && ", workers pull"),
    ],
    jobCount(queue.ready),
    queue.oldest_seconds === null ? "" : lasting(queue.oldest_seconds),
    jobCount(queue.running),
    jobCount(queue.scheduled),
    jobCount(queue.failed),
  ]);
  const heads = ["Queue", "Ready", "Longest wait", "Running", "Scheduled", "Failed"];
  return table("Queues", heads, rows, queues.length - rows.length);
}

function failedJobs({ failed, failed_jobs: jobs }) {
  const rows = jobs.map(({ id, namespace, queue, kind, group, attempt, error, ended }) => [
    [named(kind), el("small", {}, ` job ${id} in `, nameList([queue, namespace, group].filter(Boolean)))],
    [
      el("p", { class: "job-error", dir: "auto" }, error),
      el("small", {}, ` ${ago((Date.now() - Date.parse(ended)) / 1000)}, after ${plural(attempt, "attempt")}`),
    ],
    el(
      "button",
      { type: "button", "data-do": "retry", "data-job": id, "data-namespace": namespace, "aria-label": `Retry job ${id}` },
      "Retry",
    ),
  ]);
  return [el("h3", {}, "Failed jobs"), table("Failed jobs", ["Job", "Error", " "], rows, failed - rows.length)];
}

// The content of the section. `null` until the first answer.
function jobsSection() {
  const { latest, error, result } = jobsState;
  if (!latest) return error && el("p", {}, failure(error));
  return [
    jobsSummary(latest),
    latest.queues.length > 0 ? queuesTable(latest.queues) : nothing("There is no queue yet."),
    el("div", {}, latest.failed_jobs.length > 0 && failedJobs(latest)),
    el("p", { id: "retried", role: "status" }, result?.()),
  ];
}

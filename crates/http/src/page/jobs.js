// The section Jobs, from /status/jobs. The page requests it only from a node with a database.

// The time between two requests. Each one counts rows in the database.
const JOBS_MS = 5_000;
// The database stops counting the jobs of a queue at this number.
const COUNTED_MAX = 10_000;
// Rows of the table of queues.
const QUEUES_MAX = 20;
// The database lists at most this many queues.
const QUEUES_LISTED_MAX = 200;

const jobsState = {
  // The latest answer, or the error of the latest request.
  latest: null,
  error: null,
  // Creates the elements with the result of the last button.
  result: null,
  isChanging: false,
  // The last search, with its jobs or its error.
  search: null,
  // The signal of the stream that the section belongs to. It aborts with the stream.
  watching: null,
  // Numbers the requests, so that a late answer does not replace a newer one.
  requests: 0,
};

// Requests the jobs for as long as the page watches the cluster with this signal.
async function watchJobs(signal) {
  if (jobsState.watching === signal) return;
  Object.assign(jobsState, { latest: null, error: null, result: null, watching: signal });
  if (jobsState.search?.namespace !== pageState.namespace) jobsState.search = null;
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
  return table("Queues", heads, rows, queues.length - rows.length, queues.length >= QUEUES_LISTED_MAX);
}

// The content of the section. `null` until the first answer.
function jobsSection() {
  const { latest, error, result } = jobsState;
  if (!latest) return error && el("p", {}, failure(error));
  return [
    jobsSummary(latest),
    el("div", { id: "queues" }, latest.queues.length > 0 ? queuesTable(latest.queues) : nothing("There is no queue yet.")),
    el("div", {}, errorsTable(latest)),
    el("p", { id: "retried", role: "status" }, result?.()),
    jobSearch(),
  ];
}

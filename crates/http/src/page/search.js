// The part of the section Jobs that finds jobs, and retries, cancels or deletes them.
// A search can read many rows, so only the operator starts one.

// The jobs in an answer of /status/jobs/search.
const FOUND_MAX = 20;
// The database lists at most this many errors.
const ERRORS_LISTED_MAX = 100;
const JOB_ACTIONS = {
  failed: ["retry", "delete"],
  scheduled: ["retry", "cancel"],
  ready: ["cancel"],
  running: ["cancel"],
  held: ["retry", "cancel"],
  done: ["delete"],
};
const ACTION_WORDS = { retry: ["Retry", "Retried"], cancel: ["Cancel", "Cancelled"], delete: ["Delete", "Deleted"] };
const JOB_FIELDS = { queue: "Queue", kind: "Kind", group: "Group", error: "Error contains", since: "Since", until: "Until" };

// The start of the day `days` after a date, in the browser's time zone. The node judges other texts.
function midnight(text, days) {
  const date = new Date(`${text}T00:00`);
  if (!/^\d{4}-\d\d-\d\d$/.test(text) || date.getDate() !== Number(text.slice(8))) return text;
  date.setDate(date.getDate() + days);
  return date.toISOString();
}

// The filter for the node. Both `since` and `until` include the day that they name.
const withTimes = ({ since, until, ...others }) => ({
  ...others,
  ...(since && { since: midnight(since, 0) }),
  ...(until && { until: midnight(until, 1) }),
});

// Shows the jobs of a filter, below the id `before` if there is one.
async function findJobs(filter, before) {
  const { namespace } = pageState;
  const search = (jobsState.search = { namespace, filter, before, jobs: null, error: null });
  try {
    const values = new URLSearchParams({ ...withTimes(filter), ...(namespace && { namespace }), ...(before && { before_id: before }) });
    search.jobs = (await (await request(`status/jobs/search?${values}`)).json()).jobs;
  } catch (error) {
    search.error = error;
  }
  draw();
}

async function changeJobs(action, filter) {
  const { namespace } = pageState;
  const [verb, past] = ACTION_WORDS[action];
  const values = Object.entries({ namespace: namespace || "all", ...filter }).map(entry => entry.join(": "));
  const jobs = filter.ids ? `job ${filter.ids}?` : `all jobs with these values?\n\n${values.join("\n")}`;
  if (!(filter.ids && action === "retry") && !confirm(`${verb} ${jobs}`)) return;
  let [count, locked, error] = [0, 0, null];
  const reason = filter.ids
    ? `Job ${filter.ids} is no longer ${filter.status}: its status has changed, or it was removed.`
    : "No job matches any more: their status has changed, or they were removed.";
  jobsState.result = () => [
    `${past} ${plural(count, "job")}. `,
    !jobsState.isChanging && !count && !locked && !error && reason,
    locked > 0 && `Other transactions hold ${plural(locked, "job")}; try again. `,
    error && failure(error),
  ];
  jobsState.isChanging = true;
  try {
    for (let rest = withTimes(filter); rest; ) {
      draw();
      const step = await (await request("status/jobs/change", { body: { namespace, action, filter: rest } })).json();
      [count, locked, rest] = [count + step.count, locked + step.locked, step.rest];
    }
  } catch (refusal) {
    error = refusal;
  }
  jobsState.isChanging = false;
  await Promise.all([readJobs(), jobsState.search && findJobs(jobsState.search.filter, jobsState.search.before)]);
  $("retried")?.scrollIntoView({ block: "nearest" });
}

// `call` has the arguments of `changeJobs` or, without an action, those of `findJobs`.
const jobButton = (text, label, call) =>
  el("button", { type: "button", "data-jobs": JSON.stringify(call), "aria-label": label, disabled: jobsState.isChanging }, text);

const actionButtons = (filter, suffix, subject) =>
  (JOB_ACTIONS[filter.status] ?? []).map(action => {
    const text = ACTION_WORDS[action][0] + suffix;
    return jobButton(text, `${text} ${subject}`, { action, filter });
  });

function errorsTable({ errors = [], failed }) {
  const rows = errors.slice(0, FOUND_MAX).map(({ count, queue, kind, cause, error, id }) => {
    const filter = { status: "failed", queue, kind, cause };
    const subject = `failures like job ${id}`;
    return [
      [el("p", { class: "job-error", dir: "auto" }, error || "No error is stored."), el("small", {}, named(kind), " in ", named(queue))],
      `${number(count)}${failed >= COUNTED_MAX ? "+" : ""}`,
      el("span", { class: "actions" }, jobButton("Show", `Show ${subject}`, { filter }), actionButtons(filter, " all", subject)),
    ];
  });
  const title = "Failures by error";
  return (
    rows.length > 0 && [
      el("h3", {}, title),
      table(title, ["Error", "Jobs", " "], rows, errors.length - rows.length, errors.length >= ERRORS_LISTED_MAX),
      failed >= COUNTED_MAX && nothing(`Only the latest ${number(COUNTED_MAX)} failed jobs are counted.`),
    ]
  );
}

function filterForm(filter) {
  const field = (name, label, tag, properties, ...children) =>
    el("div", {}, el("label", { for: `job-${name}` }, label), el(tag, { id: `job-${name}`, name, ...properties }, children));
  const option = value => el("option", { value, selected: value === filter.status }, value || "any");
  return el(
    "form",
    { id: "job-filter", autocomplete: "off", autocapitalize: "off", spellcheck: "false" },
    field("status", "Status", "select", {}, ["", ...Object.keys(JOB_ACTIONS)].map(option)),
    Object.entries(JOB_FIELDS).map(([name, label]) =>
      field(name, label, "input", { value: filter[name], placeholder: { since: "2h", until: "2027-01-31" }[name] }),
    ),
    el("button", {}, "Search"),
  );
}

function jobRecord({ started_at: started, worker, result_text: result, errors = [] }) {
  const on = name => (name ? ` on ${name}` : "");
  const parts = [
    started && `Started at ${started}${on(worker)}`,
    result && `Result: ${result}`,
    ...errors.map(it => `Attempt ${it.attempt} failed at ${it.at}${on(it.worker)}: ${it.error}\n${it.traceback ?? ""}`).reverse(),
  ].filter(Boolean);
  return parts.length > 0 && el("p", { class: "job-record", tabindex: "0" }, parts.join("\n"));
}

function foundJobs(filter, jobs) {
  if (!jobs?.length) return nothing(jobs ? "No job matches." : "Searching…");
  const rows = jobs.map(({ id, namespace, queue, kind, group, status, attempt, error, created, ended, ...record }) => [
    [named(kind), el("small", {}, ` job ${id} in `, nameList([queue, namespace, group].filter(Boolean)))],
    [status, el("small", {}, ended ? " " : " added ", ago((Date.now() - Date.parse(ended ?? created)) / 1000), `, ${plural(attempt, "attempt")}`)],
    [error ? el("p", { class: "job-error", dir: "auto" }, error) : "", jobRecord(record)],
    el("span", { class: "actions" }, actionButtons({ status, ids: [id] }, "", `job ${id}`)),
  ]);
  const older = jobs.length === FOUND_MAX && jobButton("Older jobs", null, { filter, before: jobs.at(-1).id });
  return [
    filter.cause && el("p", { class: "note" }, "Only errors like ", el("code", { dir: "auto" }, filter.cause)),
    table("Jobs", ["Job", "Status", "Record", " "], rows),
    older && nothing(`This page has ${FOUND_MAX} jobs. Older ones may match, too.`),
    el("div", { class: "buttons" }, older, actionButtons(filter, " all", "jobs that match")),
  ];
}

function jobSearch() {
  const { filter = { status: "failed" }, jobs, error } = jobsState.search ?? {};
  const found = error ? el("p", {}, failure(error)) : jobsState.search && foundJobs(filter, jobs);
  return [el("h3", {}, "Find jobs"), filterForm(filter), el("div", { id: "found-jobs" }, found)];
}

document.addEventListener("submit", event => {
  if (event.target.id !== "job-filter") return;
  event.preventDefault();
  const fields = [...new FormData(event.target)].map(([name, value]) => [name, value.trim()]);
  findJobs(Object.fromEntries(fields.filter(([, value]) => value)));
});

document.addEventListener("click", async event => {
  if (!event.target.dataset.jobs) return;
  const { action, filter, before } = JSON.parse(event.target.dataset.jobs);
  if (action) return changeJobs(action, filter);
  await findJobs(filter, before);
  // The fields take the values of the filter.
  $("job-filter")?.reset();
  $("job-filter")?.scrollIntoView();
});

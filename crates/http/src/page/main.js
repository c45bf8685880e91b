// Starts the page, and connects its parts.

// Without news for this time, the page reports that its node does not answer.
const LATE_MS = 5_000;

const pageState = {
  // The latest state of the cluster, and when it came.
  latest: null,
  at: 0,
  past: new Past(),
  // Where the pointer is on a chart, from 0 to 1.
  pointer: null,
  showsAllNodes: false,
  namespace: "",
  watching: null,
};

// Shows the state of the cluster until the tab is hidden, or the operator chooses another namespace.
async function watch() {
  pageState.watching?.abort();
  const { signal } = (pageState.watching = new AbortController());
  pageState.at = Date.now();
  if (!pageState.latest) showHeadline("info", "Connecting to the node");
  try {
    await watchCluster(pageState.namespace, signal, latest => {
      if (signal.aborted) return;
      Object.assign(pageState, { latest, at: Date.now() });
      pageState.past.add(latest, pageState.at);
      if (latest.has_database) watchJobs(signal);
      draw();
    });
  } catch (error) {
    if (!signal.aborted) showRefusal(error);
  }
}

function watchAll() {
  watch();
  watchDirectory();
}

function draw() {
  const { latest, at } = pageState;
  const isLate = Date.now() - at > LATE_MS;
  document.body.classList.toggle("late", isLate);
  $("forget").hidden = !credential.text;
  if (isLate) {
    const others = latest?.nodes.filter(pageOf) ?? [];
    showHeadline("error", latest ? `Node ${latest.node} does not answer` : "The node does not answer", "", [
      others.length > 0 &&
        el(
          "p",
          { class: "next" },
          "Open the page of another node: ",
          others.map((node, at) => [at > 0 && ", ", el("a", { href: pageOf(node) }, named(node.name))]),
        ),
      latest && el("p", { class: "note" }, `The figures below are from ${clock(at)}`),
    ]);
    return;
  }
  if (!latest) return;
  showHeadline(latest.headline.level, latest.headline.text, latest.headline.next_step);
  $("access").hidden = true;
  $("question").hidden = false;
  showScope(latest);
  showCluster(pageState);
}

// Shows which cluster, node and namespace the page is about. A key can limit it to one namespace.
function showScope({ cluster, node, namespace, topics, slow, handlers, servers = [] }) {
  const isLimited = namespace && !pageState.namespace;
  const limit = isLimited && [", only namespace ", named(namespace)];
  show("scope", "Cluster ", named(cluster), ", connected to node ", named(node), limit);
  const known = new Set(["default", ...knownTenants(), ...[topics, slow, handlers, servers].flat().map(row => row.namespace)]);
  // A developer chooses among few namespaces with links.
  const hasLinks = Boolean(directoryState.latest) && known.size <= TENANTS_MAX;
  $("namespace").hidden = isLimited || hasLinks || (known.size < 2 && !pageState.namespace);
  show(
    "namespaces",
    [...known].sort().map(name => el("option", { value: name })),
  );
}

// Shows why the node refuses the state of the cluster. Most often, it requires a key, or another one.
function showRefusal(error) {
  pageState.watching?.abort();
  whyState.running?.abort();
  if (error.status !== 401 && error.code !== "forbidden") {
    const link = el("a", { href: "#" }, "Open the page without a namespace");
    showHeadline("warning", error.message, "", el("p", { class: "next" }, link));
    return;
  }
  const isFirst = error.status === 401 && !credential.text;
  credential.keep("");
  pageState.latest = null;
  jobsState.search = null;
  showHeadline(
    isFirst ? "info" : "warning",
    isFirst ? "This cluster needs a key" : error.message,
    isFirst ? "" : error.hint,
  );
  for (const id of ["question", "answer", "forget", "namespace"]) $(id).hidden = true;
  show("scope");
  show("cluster");
  $("access").hidden = false;
  $("key").focus();
}

// The address of the page has the question and the namespace, so that operators can share the answer.
function readAddress() {
  const { why = "", topic = "", namespace = "" } = addressValues();
  $("about").value = why;
  $("topic").value = topic;
  $("namespace").querySelector("input").value = namespace;
  if (namespace !== pageState.namespace) {
    Object.assign(pageState, { namespace, past: new Past() });
    if (!document.hidden) watch();
  }
  answerQuestion({ why, topic, namespace });
  if (!document.hidden) watchTopic();
}

const openAddress = values => {
  const hash = addressWith(values);
  if (hash === (location.hash || "#")) readAddress();
  else location.hash = hash;
};

$("question").addEventListener("submit", event => {
  event.preventDefault();
  openAddress({ why: $("about").value.trim(), topic: $("topic").value.trim() });
});

$("namespace").addEventListener("change", event => {
  openAddress({ namespace: event.target.value.trim(), open: "", in: "" });
});

$("access").addEventListener("submit", event => {
  event.preventDefault();
  credential.keep($("key").value.trim());
  $("key").value = "";
  watch();
  readAddress();
});

$("forget").addEventListener("click", () => {
  credential.keep("");
  location.reload();
});

// The first click of a double click can move a list, and the second one would hit the next row.
document.addEventListener(
  "click",
  event => {
    if (event.detail < 2 || !event.target.closest("[data-jobs], [data-do], a")) return;
    event.preventDefault();
    event.stopPropagation();
  },
  { capture: true },
);

document.addEventListener("click", event => {
  const button = event.target.closest("[data-do]");
  if (!button) return;
  if (button.dataset.do !== "all-nodes") act(button);
  else {
    pageState.showsAllNodes = true;
    draw();
  }
});

// All charts mark the time under the pointer, and show their figures at this time.
const pointAt = event => {
  const chart = event.target.closest(".chart")?.getBoundingClientRect();
  const pointer = chart && event.type === "pointermove" ? (event.clientX - chart.left) / chart.width : null;
  if (pointer === pageState.pointer) return;
  pageState.pointer = pointer;
  morph($("figures"), figures(pageState.latest, pageState.past, pointer));
};
$("cluster").addEventListener("pointermove", pointAt);
$("cluster").addEventListener("pointerleave", pointAt);

window.addEventListener("hashchange", () => {
  const { question } = whyState;
  const opened = [topicState.namespace, topicState.topic].join();
  if (takeDevToken()) watchAll();
  readAddress();
  // What a link opens can be far from the link.
  if (topicState.topic && opened !== [topicState.namespace, topicState.topic].join()) $("opened").focus();
  else if (question !== whyState.question && !$("answer").hidden && !$("question").contains(document.activeElement))
    $("answer").focus();
});

// A hidden page needs nothing from the nodes.
document.addEventListener("visibilitychange", () => {
  if (document.hidden) {
    for (const running of [pageState.watching, directoryState.running, topicState.running]) running?.abort();
    document.title = "Waxwing (paused)";
  } else if ($("access").hidden) {
    watchAll();
    watchTopic();
    if (followedFor(whyState.answer) > 0) answerQuestion(whyState.question, true);
  }
});

setInterval(() => {
  if (!pageState.watching?.signal.aborted && Date.now() - pageState.at > LATE_MS) draw();
}, 1000);

takeDevToken();
if (!document.hidden) watchAll();
readAddress();

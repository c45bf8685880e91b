// The developer's lists of topics and people, from /status/dev. Only the token of `waxwing dev` opens them.

const DIRECTORY_MS = 1_000;
// Links to further namespaces would fill the page. The field in the header has all of them.
const TENANTS_MAX = 12;

const directoryState = { latest: null, running: null };

// Moves the token out of the address, so that neither a shared address nor a screenshot has it.
// Returns whether the address had one.
function takeDevToken() {
  const { dev } = addressValues();
  if (dev === undefined) return false;
  // Other characters can't be in a header. The node refuses the rest like any wrong token.
  devToken.keep(dev.replace(/[^!-~]/g, ""));
  history.replaceState(null, "", addressWith({ dev: "" }));
  return true;
}

// Shows the lists until the tab is hidden, or the node refuses the token.
async function watchDirectory() {
  directoryState.running?.abort();
  const { signal } = (directoryState.running = new AbortController());
  while (devToken.text && !signal.aborted) {
    try {
      const isFirst = !directoryState.latest;
      directoryState.latest = await (await request("status/dev", { signal: withDeadline(signal) })).json();
      $("notice").hidden = true;
      if (isFirst) watchTopic();
      if (isFirst && pageState.latest) draw();
    } catch (error) {
      if (error.isFinal) {
        devToken.keep("");
        directoryState.latest = null;
        $("notice").hidden = false;
      }
    }
    showDirectory();
    await pause(DIRECTORY_MS, signal);
  }
}

// The namespaces that have topics or people.
function knownTenants() {
  const { topics = [], people = [] } = directoryState.latest ?? {};
  return [...new Set([...topics, ...people].map(row => row.namespace))].sort();
}

function tenantLinks(chosen) {
  const names = [...new Set([...knownTenants().slice(0, TENANTS_MAX), chosen].filter(Boolean))];
  const link = (namespace, label) =>
    el("a", { href: addressWith({ namespace, open: "", in: "" }), "aria-current": namespace === chosen && "true" }, label);
  const left = knownTenants().filter(name => !names.includes(name)).length;
  return (names.length > 1 || chosen) && [link("", "All namespaces"), names.map(name => link(name, named(name))), leftOut(left)];
}

function showDirectory() {
  const { latest } = directoryState;
  $("developer").hidden = !latest;
  if (!latest) return;
  const { namespace: chosen } = pageState;
  const [topics, people] = [latest.topics, latest.people].map(all =>
    all.filter(row => !chosen || row.namespace === chosen),
  );
  const entry = (row, name, change, note, isCurrent) =>
    el(
      "li",
      {},
      el(
        "a",
        { href: addressWith(change), "aria-current": isCurrent && "true" },
        el("span", {}, named(name), !chosen && row.namespace !== "default" && el("small", { class: "tag" }, row.namespace)),
        el("small", {}, note),
      ),
    );
  const list = (title, rows, without) => [
    el("h3", {}, title, " ", el("small", {}, number(rows.length), latest.is_partial && "+")),
    rows.length ? el("ul", { class: "entries" }, rows) : !latest.is_partial && nothing(without),
    latest.is_partial && nothing("This list may be cut: there are too many rows, or a node has not answered."),
  ];
  const topicEntry = row => {
    const isOpen = row.topic === topicState.topic && row.namespace === topicState.namespace;
    return entry(row, row.topic, { open: row.topic, in: row.namespace }, usage(row), isOpen);
  };
  const personEntry = row => {
    const where = row.topics.length ? ["in ", nameList(row.topics.slice(0, 3))] : "in no topic";
    const more = row.topics.length > 3 && ` and ${number(row.topics.length - 3)} more`;
    const note = [where, more, row.connections > 1 && `; ${plural(row.connections, "connection")}`];
    return entry(row, row.user, { why: row.user, topic: "" }, note);
  };
  show("tenants", tenantLinks(chosen));
  show("topic-list", list("Topics", topics.map(topicEntry), "A topic appears when a client joins it."));
  show("people", list("People", people.map(personEntry), "No user with a token is connected."));
  showTopic();
}

const usage = ({ subscriptions, present }) =>
  (directoryState.latest?.is_partial ? "at least " : "") +
  [plural(subscriptions, "subscription"), present > 0 && `${number(present)} present`].filter(Boolean).join(", ");

// The namespaces that list a topic with this name.
const namespacesOf = topic => (directoryState.latest?.topics ?? []).filter(row => row.topic === topic).map(row => row.namespace);

// The namespace in which a developer most likely means the topic.
function likelyNamespace(topic) {
  const [listed, all] = [namespacesOf(topic), knownTenants()];
  if (pageState.namespace) return pageState.namespace;
  if (listed.length > 0) return listed.includes("default") ? "default" : listed[0];
  return all.length === 1 ? all[0] : "default";
}

$("opener").addEventListener("submit", event => {
  event.preventDefault();
  const topic = $("other").value.trim();
  location.hash = addressWith({ open: topic, in: likelyNamespace(topic) });
  $("other").value = "";
});

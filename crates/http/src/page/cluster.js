// The state of all nodes, from the documents of /status/cluster.

const STATES = {
  ready: "ok",
  joining: "info",
  draining: "info",
  leaving: "info",
  down: "error",
  isolated: "error",
};
// Why requests were refused. The page writes a number before each text.
const REFUSED = {
  expired: "with an expired key or token",
  credential: "without a valid key or token",
  namespace: "with a key or token of another namespace or user",
  right: "not allowed by the key or token",
  rule: "forbidden by a rule of the namespace",
  handler: "refused by your application",
  handler_down: "because your application did not answer",
  limit: "over a limit",
  draining: "by a node that was draining",
  invalid: "invalid",
};
const GAPS = {
  slow_subscriber: "to clients that read too slowly",
  link: "after a link between nodes was down",
  member_lost: "after a node died",
  reconnected: "to clients that reconnected",
};
// Rows of the table of nodes, if the cluster has many more.
const NODES_MAX = 8;
// Rows of the other tables.
const ROWS_MAX = 8;

// Keeps the order of rows for some seconds, and while the pointer is over their table. Otherwise, a
// row could move away just before a click.
const ORDER_MS = 5_000;
class Order {
  keys = [];
  sorted = 0;

  apply(id, rows, key) {
    const isFresh = Date.now() - this.sorted > ORDER_MS && !$(id)?.matches(":hover, :focus-within");
    if (isFresh) {
      this.sorted = Date.now();
      this.keys = rows.map(key);
      return rows;
    }
    const position = row => {
      const at = this.keys.indexOf(key(row));
      return at < 0 ? Infinity : at;
    };
    return rows
      .map(row => [position(row), row])
      .sort(([one], [other]) => (one === other ? 0 : one - other))
      .map(([, row]) => row);
  }
}
const orders = { slow: new Order(), topics: new Order(), groups: new Order(), servers: new Order() };

function figure(label, past, read, format, value, note, pointer) {
  const marked = pointer === null ? null : past.near(pointer);
  const all = past.points.map(read);
  const text = `${label} in the last 5 minutes: ${format(Math.min(...all))} to ${format(Math.max(...all))}`;
  return el(
    "div",
    { class: "figure" },
    el("h3", {}, label),
    el("p", { class: "value" }, value),
    chart(past.points, read, text, marked),
    el("p", { class: "note" }, marked ? `${format(read(marked))} at ${clock(marked.at)}` : note),
  );
}

// For a single namespace, nodes return all refusals that they remember, which can be older.
const refusalTime = namespace => (namespace ? "recently" : "in the last 5 minutes");

// `pointer` is the position of the pointer on a chart.
function figures({ now, refused, nodes, namespace, server_users: ofServers = 0 }, past, pointer) {
  const used = nodes.filter(node => node.connections > 0).length;
  const perSecond = value => `${rate(value)}/s`;
  const refusals = Object.values(refused).reduce((sum, count) => sum + count, 0);
  return el(
    "div",
    { id: "figures" },
    figure(
      "Users",
      // Earlier figures without the users of servers would look like a sudden rise.
      ofServers ? past.having("server_users") : past,
      it => it.users + (it.server_users ?? 0),
      number,
      number(now.users + ofServers),
      ofServers ? `${number(now.users)} with a token, ${number(ofServers)} of application servers` : "with a token",
      pointer,
    ),
    figure(
      "Connections",
      past,
      it => it.connections,
      number,
      number(now.connections),
      used ? `on ${plural(used, "node")}` : "on no node",
      pointer,
    ),
    figure(
      "Messages",
      past,
      it => it.published,
      perSecond,
      [rate(now.published), el("small", {}, "/s")],
      typeof now.delivered === "number" ? `${perSecond(now.delivered)} delivered` : "published",
      pointer,
    ),
    figure("Refused requests", past, it => it.refused, perSecond, number(refusals), refusalTime(namespace), pointer),
  );
}

function nodeName(node) {
  const page = pageOf(node);
  return [
    page ? el("a", { href: page, title: `The page of ${node.name}` }, named(node.name)) : named(node.name),
    el("small", {}, ` ${[node.version, node.me && "serves this page"].filter(Boolean).join(", ")}`),
  ];
}

function nodeState(node, isCutOff) {
  const isMissing = !node.answers && node.state !== "down";
  const clockAhead = Math.round(Math.abs(node.clock_ahead_ms) / 1000);
  const notes = [
    isMissing && `no figures: ${node.silence}`,
    isCutOff && "cut off from its peers",
    clockAhead >= 5 && `its clock is ${clockAhead} s ${node.clock_ahead_ms > 0 ? "ahead" : "behind"}`,
  ].filter(Boolean);
  return [
    sign(isMissing || isCutOff ? "warning" : (STATES[node.state] ?? "info"), false),
    " ",
    node.state,
    notes.map(note => el("small", {}, ` ${note}`)),
  ];
}

// Nodes with trouble come first.
function nodesTable(nodes, problems, showsAll) {
  const cutOff = problems.find(problem => problem.code === "cut_off")?.nodes ?? [];
  const isWell = node => node.state === "ready" && node.answers;
  const sorted = [...nodes].sort((one, other) => isWell(one) - isWell(other));
  const shown =
    showsAll || nodes.length <= NODES_MAX + 2
      ? sorted
      : sorted.slice(0, Math.max(NODES_MAX, nodes.filter(node => !isWell(node)).length));
  const most = Math.max(...nodes.map(node => node.connections));
  const rows = shown.map(node => {
    const known = text => (node.answers ? text : "");
    return [
      nodeName(node),
      nodeState(node, cutOff.includes(node.name)),
      node.state === "down" ? "" : bar(node.connections, most, number(node.connections)),
      known(rate(node.published)),
      known(`${Math.round(node.cpu * 100)}%`),
      known(bytes(node.memory_bytes)),
      node.state === "down" ? "" : lasting(node.up_s),
    ];
  });
  const heads = ["Node", "State", "Connections", "Messages/s", "CPU", "Memory", "Uptime"];
  return [
    table("Nodes", heads, rows),
    shown.length < nodes.length &&
      el("button", { type: "button", "data-do": "all-nodes" }, `Show all ${nodes.length} nodes`),
  ];
}

const nothing = text => el("p", { class: "note" }, text);

function problemList(problems, isCut) {
  const list = el(
    "ul",
    { class: "problems" },
    problems.map(({ severity, message, hint, since_s, nodes }) =>
      el(
        "li",
        {},
        sign(severity),
        el(
          "div",
          {},
          el("p", {}, withCode(message)),
          hint && el("p", { class: "next" }, withCode(hint)),
          el(
            "p",
            { class: "note" },
            `for ${lasting(since_s)}, seen by `,
            nodes.length > 4 ? `${nodes.length} nodes` : named(nodes.join(", ")),
          ),
        ),
      ),
    ),
  );
  return [list, leftOut(0, isCut)];
}

// A link to the answer about a client or a topic.
const answerLink = (question, ...text) => el("a", { href: addressWith({ why: "", topic: "", ...question }) }, text);

function serversTable(servers, isCut) {
  const rows = orders.servers.apply("servers", servers, server => `${server.namespace} ${server.name}`);
  return table(
    "Application servers",
    ["Server", "Namespace", "Nodes", "Sessions", "Groups", "Users"],
    rows.map(server => [
      [answerLink({ why: server.name }, named(server.name)), server.program && el("small", {}, " ", program(server.program))],
      named(server.namespace),
      nameList(server.nodes),
      number(server.sessions),
      server.groups.length > 0 ? nameList(server.groups) : "",
      number(server.users),
    ]),
    0,
    isCut,
  );
}

function slowClients(slow, isCut) {
  const rows = orders.slow.apply("slow", slow, client => client.session).slice(0, ROWS_MAX);
  return table(
    "Slow clients",
    ["Client", "Node", "Waiting", "Lost messages"],
    rows.map(client => [
      [
        answerLink({ why: client.user || client.session }, named(client.user || client.address)),
        client.program && el("small", {}, " ", program(client.program)),
      ],
      [named(client.node), el("small", {}, " ", client.address)],
      bar(client.waiting_bytes, client.waiting_max, bytes(client.waiting_bytes)),
      number(client.dropped),
    ]),
    slow.length - rows.length,
    isCut,
  );
}

function groupsTable(groups, isCut) {
  const rows = orders.groups.apply("groups", groups, group => `${group.namespace} ${group.name}`).slice(0, ROWS_MAX);
  const hasOthers = groups.some(group => group.namespace !== groups[0].namespace);
  const oldest = ({ oldest_ms: ms, oldest_topic: topic }) => [`${(ms / 1000).toFixed(1)} s `, el("small", {}, named(topic))];
  return table(
    "Groups",
    ["Group", "Members", "Waiting", "Oldest"],
    rows.map(group => [
      [named(group.name), hasOthers && el("small", {}, " ", named(group.namespace))],
      number(group.members),
      number(group.waiting),
      group.waiting > 0 ? oldest(group) : "",
    ]),
    groups.length - rows.length,
    isCut,
  );
}

function busyTopics(topics, isCut) {
  const rows = orders.topics.apply("topics", topics, topic => `${topic.namespace} ${topic.topic}`).slice(0, ROWS_MAX);
  const most = Math.max(...topics.map(topic => topic.published));
  const hasOthers = topics.some(topic => topic.namespace !== topics[0].namespace);
  return table(
    "Busy topics",
    ["Topic", "Messages/s", "Subscriptions"],
    rows.map(topic => [
      [
        answerLink({ topic: topic.topic }, named(topic.topic)),
        hasOthers && el("small", {}, " ", named(topic.namespace)),
      ],
      bar(topic.published, most, rate(topic.published)),
      number(topic.subscriptions),
    ]),
    topics.length - rows.length,
    isCut,
  );
}

function handlers(all, isCut) {
  const level = { up: "ok", failing: "warning", down: "error" };
  return table(
    "Handlers",
    ["Handler", "State", "Waiting calls", "Answers in"],
    all.map(handler => [
      [named(handler.url), el("small", {}, " ", named(handler.namespace), handler.is_live && ", live pages")],
      [
        sign(level[handler.state], false),
        " ",
        handler.state,
        handler.failure && el("small", {}, " ", named(handler.failure)),
      ],
      number(handler.waiting),
      `${number(handler.mean_ms)}\u00a0ms`,
    ]),
    0,
    isCut,
  );
}

// Both ends of a link can report it. The page shows it once.
function brokenLinks(links) {
  const broken = new Map();
  for (const { node, peer, direction, state, reason } of links) {
    const ends = direction === "out" ? [node, peer] : [peer, node];
    const key = ends.join(" ");
    if (!broken.get(key)?.reason) broken.set(key, { ends, state, reason });
  }
  return [...broken.values()].map(({ ends: [from, to], state, reason }) =>
    el(
      "li",
      {},
      sign(state === "connecting" ? "info" : "warning", false),
      " from ",
      named(from),
      " to ",
      named(to),
      `: ${state}`,
      reason && [", ", named(reason)],
    ),
  );
}

// The certificate that expires first.
function certificate(nodes, field, what) {
  const dated = nodes.filter(node => node[field]).sort((one, other) => (one[field] < other[field] ? -1 : 1));
  if (!dated.length) return [];
  const days = Math.floor((Date.parse(dated[0][field]) - Date.now()) / 86_400_000);
  const level = days < 0 ? "error" : days < 14 ? "warning" : "ok";
  const when = days < 0 ? "expired" : `valid for ${plural(days, "day")}`;
  return el("li", {}, sign(level, false), " ", named(dated[0].name), `${what}: ${when}`);
}

// What an operator checks now and then.
function otherChecks({ broken_links: links, nodes, leases, history, live, namespace }) {
  const row = (title, ...items) => items.flat().length > 0 && [el("dt", {}, title), el("dd", {}, el("ul", {}, items))];
  const item = (level, text) => el("li", {}, sign(level, false), ` ${text}`);
  const down = nodes.filter(node => node.state === "down").map(node => node.name);
  const others = down.length ? "all others are up" : "all are up";
  return el(
    "dl",
    {},
    row(
      "Links",
      down.map(name => item("warning", `none to ${name}, which is down`)),
      brokenLinks(links),
      nodes.length < 2 ? item("ok", "there is no other node") : [],
      !links.length && nodes.length - down.length > 1 ? item("ok", others) : [],
    ),
    row(
      "Certificates",
      certificate(nodes, "certificate_expires", ""),
      certificate(nodes, "web_certificate_expires", ", for browsers"),
    ),
    row(
      "Leases and keys",
      leases.can_change
        ? item(
            "ok",
            namespace
              ? "can be changed"
              : `${plural(leases.held, "lease")} held; the Raft leader is ${leases.leader || "unknown"}`,
          )
        : item("warning", "can't be changed now"),
    ),
    live.parts > 0 &&
      row("Live pages", item("ok", `${plural(live.parts, "part")}, ${bytes(live.html_bytes)} of HTML`)),
    row(
      "History",
      !history.is_on
        ? item("ok", "no topic has history")
        : [
            !namespace && item("ok", `${plural(history.messages, "message")}, ${bytes(history.bytes)}`),
            history.is_copied
              ? item("ok", "each message is on two nodes")
              : item("warning", "some messages are on one node only"),
          ].filter(Boolean),
    ),
  );
}

// Shows `pageState`. Parts without content share one list. Each part keeps its place in the
// document, so that the others keep their focus when it comes or goes.
function showCluster({ latest, past, pointer, showsAllNodes }) {
  const { nodes, problems, refused, gaps, namespace, cut = [] } = latest;
  const quiet = [];
  const silent = nodes.filter(node => !node.answers && node.state !== "down").map(node => node.name);
  const incomplete = () => {
    const who = silent.length > 4 ? plural(silent.length, "node") : named(silent.join(", "));
    return silent.length > 0 && nothing(["May be incomplete: no figures from ", who, "."]);
  };
  const part = (id, title, content, without) => {
    if (!content && without) quiet.push(without);
    return el(
      "section",
      { id, class: id === "past" ? null : "card", "aria-labelledby": `${id}-title`, hidden: !content },
      el("h2", { id: `${id}-title` }, title),
      content || null,
      content && !["nodes", "jobs"].includes(id) && incomplete(),
    );
  };
  // The part for the list `id` of the document. An earlier version may lack the list.
  const listPart = (id, title, make, without) => {
    const [rows, isCut] = [latest[id] ?? [], cut.includes(id)];
    return part(id, title, rows.length > 0 ? make(rows, isCut) : leftOut(0, isCut), without);
  };
  const counts = (all, meanings) => Object.keys(all).length > 0 && bars(all, meanings);
  const parts = [
    part("past", "Last 5 minutes", figures(latest, past, pointer)),
    part("nodes", "Nodes", nodesTable(nodes, problems, showsAllNodes)),
    listPart("problems", "Problems", problemList, "No problems"),
    listPart("servers", "Application servers", serversTable),
    part("jobs", "Jobs", latest.has_database && jobsSection()),
  ];
  const halves = [
    part("refused", "Refused requests", counts(refused, REFUSED), `No refused requests ${refusalTime(namespace)}`),
    part("gaps", "Reports of lost messages", counts(gaps, GAPS), !namespace && "No lost messages in the last 5 minutes"),
    // Nodes sample one of 16 messages, and only while a page is open.
    listPart("topics", "Busy topics", busyTopics, "No busy topic in the last 10 seconds"),
    listPart("slow", "Slow clients", slowClients, "No slow clients"),
    listPart("groups", "Groups", groupsTable),
    listPart("handlers", "Handlers", handlers),
    part("checks", "Other checks", otherChecks(latest)),
  ];
  const list = quiet.length > 0 && el("ul", {}, quiet.map(text => el("li", {}, text)));
  show("cluster", parts, el("div", { class: "pair" }, halves, part("quiet", "Nothing to report", list)));
}

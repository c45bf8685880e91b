// Shows the answer of /status/why, with its tables and buttons.

const where = who => [named(who.node), who.address && el("small", {}, who.address)];

const person = who => {
  const best = who.user || who.name || who.key || who.session || who.address;
  const label = named(who.user || who.name || who.key || who.address || "a client");
  return [
    best
      ? answerLink({ why: best, topic: whyState.question.topic }, label)
      : label,
    who.user && who.name && el("small", {}, named(who.name)),
    (who.program || who.front) && el("small", {}, program(who.program || who.front)),
    who.namespace &&
      who.namespace !== (whyState.question.namespace || "default") &&
      el("small", {}, "namespace ", named(who.namespace)),
  ];
};

// Whether the client receives the topic of the question.
function receives({ access }) {
  if (!access) return "";
  if (access.pattern) return [sign("ok", false), " by pattern ", named(access.pattern)];
  return [sign(access.is_subscribed ? "ok" : "warning", false), access.is_subscribed ? " yes" : " no"];
}

function connections({ clients, total, topic }) {
  const [hasGroups, hasUsers] = ["group", "users"].map(name => clients.some(client => client[name]));
  const heads = [
    "Client",
    hasGroups && "Group",
    hasUsers && "Users",
    "Node",
    "Connected",
    topic && "In this topic",
    "Topics",
    "Waiting",
    "Lost messages",
    " ",
  ].filter(Boolean);
  return table(
    "Connections",
    heads,
    clients.map(client => {
      const names = [...client.topics, ...client.patterns].slice(0, 3);
      const others = client.subscriptions - names.length;
      return [
        [person(client), client.session && el("small", { class: "session" }, client.session)],
        ...(hasGroups ? [client.group ? named(client.group) : ""] : []),
        ...(hasUsers ? [number(client.users ?? 0)] : []),
        where(client),
        client.is_connected ? `for ${lasting(client.since_s)}` : [sign("warning", false), " no, but it may return"],
        ...(topic ? [receives(client)] : []),
        [names.length ? nameList(names) : "none", others > 0 && ` and ${number(others)} more`],
        bar(client.waiting_bytes, client.waiting_max, bytes(client.waiting_bytes)),
        number(client.dropped),
        el(
          "button",
          {
            type: "button",
            "data-do": "disconnect",
            "data-session": client.session,
            "data-client": client.user || client.name || client.key || client.address || "this client",
          },
          "Disconnect",
        ),
      ];
    }),
    total - clients.length,
  );
}

const refusals = ({ refused, cut }) =>
  table(
    "Refused requests",
    ["Client", "Request", "Reason", "Times", "Last", "Node"],
    refused.map(row => [
      [person(row), row.is_unverified && el("small", {}, "not verified: any client can claim this name")],
      [row.request, " ", row.topic && named(row.topic)],
      [row.message, row.allowed.length > 0 && el("small", {}, "allowed: ", nameList(row.allowed))],
      number(row.count),
      ago(row.last_s),
      where(row),
    ]),
    0,
    cut?.includes("refused"),
  );

const endings = ({ ended, cut }) =>
  table(
    "Ended connections",
    ["Client", "Ended", "Reason", "Lasted for", "Lost messages", "Node"],
    ended.map(row => [
      person(row),
      ago(row.ended_s),
      row.message,
      lasting(row.lasted_s),
      number(row.dropped),
      where(row),
    ]),
    0,
    cut?.includes("ended"),
  );

const latestMessages = ({ messages, topics, cut }) =>
  table(
    "Messages",
    ["Sent", "Event", "Size", "Subscriptions", "From node"],
    messages.map(row => [
      [clock(whyState.at - row.ago_s * 1000), el("small", {}, ago(row.ago_s))],
      row.event ? named(row.event) : "none",
      bytes(row.bytes),
      typeof row.receivers === "number" ? number(row.receivers) : "",
      named(row.node),
    ]),
    topics.reduce((sum, topic) => sum + topic.more_messages, 0),
    cut?.includes("messages"),
  );

// How many subscriptions the topic has on each node, for each namespace.
function subscriptions({ topics, silent }) {
  const namespaces = [...new Set(topics.map(topic => topic.namespace))];
  return namespaces.map(namespace => {
    const all = topics.filter(topic => topic.namespace === namespace);
    const total = all.reduce((sum, topic) => sum + topic.subscriptions, 0);
    const nodes = all
      .filter(topic => topic.subscriptions > 0)
      .map(topic => `${topic.node}: ${number(topic.subscriptions)}`);
    const { join, handler, handler_failure: failure } = all.find(topic => topic.handler_failure) ?? all[0];
    const role = join === "handler" ? "decides who may join" : "answers events";
    return el(
      "p",
      {},
      silent.length > 0 && "At least ",
      plural(total, "subscription"),
      namespaces.length > 1 && [" in the namespace ", named(namespace)],
      nodes.length > 0 && [" (", named(nodes.join(", ")), ")"],
      handler && [". The handler ", named(handler), failure ? ` has failed: ${failure}` : ` ${role}`],
    );
  });
}

const finding = (cause, kind) =>
  el(
    "div",
    { class: `${kind} ${cause.level}` },
    sign(cause.level),
    el(
      "div",
      {},
      el("p", { class: "sentence" }, withCode(cause.text)),
      cause.next_step && el("p", { class: "next" }, withCode(cause.next_step)),
    ),
  );

function buttons({ topic }, left) {
  const button = (action, text) => el("button", { type: "button", "data-do": action }, text);
  return el(
    "div",
    { class: "buttons" },
    topic && button("test", "Send a test message"),
    topic &&
      (left ? el("span", {}, `Following for another ${lasting(left)}`) : button("follow", "Follow for 5 minutes")),
    button("again", "Ask again"),
    el("a", { href: addressWith({ why: "", topic: "" }) }, "Close"),
    el("small", {}, `Answered at ${clock(whyState.at)}`),
  );
}

// An operator may have written client and topic into the first field. But a name can have a space, too.
function splitQuestion({ why = "", topic }, answer) {
  const words = why.split(/\s+/);
  if (words.length !== 2 || topic || isKnown(answer)) return null;
  const link = answerLink({ why: words[0], topic: words[1] }, "Ask about the client ", named(words[0]), " and the topic ", named(words[1]));
  return el("p", { class: "other" }, link);
}

function showAnswer() {
  const { question, answer, result } = whyState;
  const hasQuestion = Boolean(question.why || question.topic);
  $("answer").hidden = !hasQuestion;
  if (!hasQuestion) return;
  const output = el("p", { id: "result", role: "status" }, result);
  if (!answer) {
    show("answer", result ? output : nothing("Asking all nodes…"));
    return;
  }
  const { cause, others, silent, topic, clients, refused, ended, messages, kind, cut = [] } = answer;
  const left = followedFor(answer);
  // A cause can already name a silent node.
  const isNamed = ({ name }) =>
    [cause, ...others].some(({ code, text }) => code === "node_down" && text.startsWith(`${name} `));
  const part = (title, content) => [el("h3", {}, title), content];
  show(
    "answer",
    finding(left && cause.next_step.endsWith("--follow") ? { ...cause, next_step: "" } : cause, "cause"),
    others.map(other => finding(other, "other")),
    silent.filter(node => !isNamed(node)).map(node => finding({ level: "warning", text: `${node.name} did not answer: ${node.reason}` }, "other")),
    splitQuestion(question, answer),
    buttons(answer, left),
    output,
    clients.length > 0 && part(kind === "server" ? "Connections of the application server" : "Connections", connections(answer)),
    refused.length > 0 && part("Refused requests", refusals(answer)),
    ended.length > 0 && part("Ended connections", endings(answer)),
    topic &&
      part(
        ["Messages of ", named(topic)],
        [
          subscriptions(answer),
          messages.length
            ? latestMessages(answer)
            : leftOut(0, cut.includes("messages")) ||
              nothing(left ? "No message has arrived yet" : "Follow the topic to see when messages arrive"),
        ],
      ),
  );
}

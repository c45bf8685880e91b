// Requests the answer from /status/why, and what its buttons do.

// How often to ask again while a topic is followed.
const FOLLOW_MS = 2_000;

const whyState = {
  // The members `why`, `topic` and `namespace`, as in the address of the page.
  question: {},
  answer: null,
  at: 0,
  // The result of the last button, or its error.
  result: null,
  // Aborts the request that is running.
  running: null,
};

const isKnown = ({ clients, refused, ended }) => clients.length + refused.length + ended.length > 0;
const followedFor = answer => Math.max(0, ...(answer?.topics.map(topic => topic.followed_s) ?? []));

// The topic of the answer, in the namespace of its client if there is one.
const topicOf = ({ clients, topics, topic }) => ({
  namespace: clients[0]?.namespace ?? topics[0]?.namespace ?? "",
  topic,
});

// Shows the answer to a question. A newer question aborts it. `isAutomatic` if the page repeats the
// question by itself.
async function answerQuestion(question, isAutomatic = false) {
  whyState.running?.abort();
  const { signal } = (whyState.running = new AbortController());
  if (query(question) !== query(whyState.question)) Object.assign(whyState, { question, answer: null, result: null });
  const isNew = !whyState.answer;
  if (isNew) showAnswer();
  if (!question.why && !question.topic) return;
  try {
    const { why: about, topic, namespace } = question;
    const answer = await (await request(`status/why?${query({ about, topic, namespace })}`, { signal })).json();
    Object.assign(whyState, { answer, at: Date.now() });
    if (isNew) announce(answer.cause.text);
  } catch (error) {
    if (signal.aborted) return;
    if (error.status === 401) {
      showRefusal(error);
      return;
    }
    if (!isAutomatic) whyState.result = failure(error);
  }
  showAnswer();
  if (followedFor(whyState.answer) > 0) {
    await pause(FOLLOW_MS, signal);
    if (!signal.aborted && !document.hidden) answerQuestion(question, true);
  }
}

const failure = error => [
  sign("error"),
  " ",
  error instanceof Refusal ? withCode(error.message) : "The node does not answer. Try again.",
  error.hint && el("small", {}, " ", withCode(error.hint)),
];

// What the buttons of an answer do. Each returns its result for the page.
const actions = {
  async again() {
    return null;
  },
  async test({ answer }) {
    const { topic, namespace } = topicOf(answer);
    // Without keys, the header chooses the namespace. A key has its own, and the node refuses others.
    const headers = namespace && { "waxwing-namespace": namespace };
    const { receivers, nodes } = await (await request("status/test", { body: { topic }, headers })).json();
    const silent = nodes.filter(node => node.has_subscribers && node.took_ms === null).map(node => node.name);
    return [
      sign(silent.length ? "warning" : receivers ? "ok" : "info", false),
      receivers
        ? ` ${plural(receivers, "subscription")} got the test message.`
        : " No subscription got the test message.",
      silent.length > 0 && [" These nodes did not answer: ", named(silent.join(", ")), "."],
    ];
  },
  async follow({ answer }) {
    await request("status/follow", { body: topicOf(answer) });
    return null;
  },
  async disconnect({ result }, { session, client }) {
    if (!confirm(`Disconnect ${client}? The client can connect again at once.`)) return result;
    await request("status/disconnect", { body: { session } });
    return [sign("ok", false), " ", named(client), " is disconnected."];
  },
};

async function act(button) {
  const { question } = whyState;
  button.disabled = true;
  let result;
  try {
    result = await actions[button.dataset.do](whyState, button.dataset);
  } catch (error) {
    if (error.status === 401) {
      showRefusal(error);
      return;
    }
    result = failure(error);
  } finally {
    button.disabled = false;
  }
  // The operator may have asked another question meanwhile.
  if (question !== whyState.question) return;
  whyState.result = result;
  await answerQuestion(question);
}

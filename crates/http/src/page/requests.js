// Requests to the node, with the operator's key or the token of `waxwing dev`. Both stay in this tab.

// After this time without data, the page connects to the node again.
const SILENCE_MAX_MS = 8_000;
// How often to request single states from a node that has no room for another stream.
const SINGLE_MS = 2_000;
// How long to wait after the end of a stream.
const AFTER_END_MS = 500;

// A text that lasts as long as the tab. Some browsers have no storage in private windows. A reload
// then loses the text.
class TabSecret {
  text = "";

  constructor(name) {
    this.name = name;
    try {
      this.text = sessionStorage.getItem(name) ?? "";
    } catch {
      /* There is no storage. */
    }
  }

  keep(text) {
    this.text = text;
    try {
      if (text) sessionStorage.setItem(this.name, text);
      else sessionStorage.removeItem(this.name);
    } catch {
      /* There is no storage. */
    }
  }
}
const credential = new TabSecret("key");
const devToken = new TabSecret("dev");

// The error of a request that the node has refused.
class Refusal extends Error {
  constructor(status, { code, message, hint } = {}) {
    super(message || `the node answered with status ${status}`);
    Object.assign(this, { status, code, hint: hint ?? "" });
  }

  // Whether the same request would fail again.
  get isFinal() {
    return this.status < 500 && ![408, 429].includes(this.status);
  }
}

// With other characters in a header, `fetch` fails as if the node did not answer.
const fitsHeader = text => /^[ -~]*$/.test(text);

// Aborts a request to a node that hangs. Behind a balancer, the next request may reach another node.
const withDeadline = signal => AbortSignal.any([signal, AbortSignal.timeout(SILENCE_MAX_MS)]);

// Paths are relative, so that the page also works behind a proxy that adds a prefix.
async function request(path, { body, headers, ...options } = {}) {
  if (!fitsHeader(credential.text))
    throw new Refusal(401, { message: "This key has a character that no key has", hint: "Copy the key again." });
  if (!fitsHeader(headers?.["waxwing-namespace"] ?? ""))
    throw new Refusal(400, { message: "This namespace has a character that no namespace has." });
  const response = await fetch(path, {
    ...options,
    method: body ? "POST" : "GET",
    headers: {
      ...headers,
      ...(credential.text && { authorization: `Bearer ${credential.text}` }),
      ...(devToken.text && { "waxwing-dev-token": devToken.text }),
      ...(body && { "content-type": "application/json" }),
    },
    body: body && JSON.stringify(body),
    cache: "no-store",
  });
  if (response.ok) return response;
  const { error } = await response.json().catch(() => ({}));
  throw new Refusal(response.status, error);
}

// Leaves out empty values. Colons stay, because most topics have one.
const query = values =>
  new URLSearchParams(Object.entries(values).filter(([, value]) => value)).toString().replaceAll("%3A", ":");

// The values in the address of the page.
const addressValues = () => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));

// An address that differs from the current one in these values.
const addressWith = change => `#${query({ ...addressValues(), ...change })}`;

const pause = (ms, signal) =>
  new Promise(resolve => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener("abort", end);
  });

// Calls `onState` with each state of the cluster until `signal` aborts. Connects again after a
// failure. Throws if the node refuses the request.
async function watchCluster(namespace, signal, onState) {
  while (!signal.aborted) {
    let wait = 1000 + Math.random() * 4000;
    // A stream that has worked is opened again soon: behind a balancer, another node may answer.
    const receive = state => {
      wait = AFTER_END_MS;
      onState(state);
    };
    try {
      wait = (await readStates(`status/cluster?${query({ namespace })}`, signal, receive)) ?? wait;
    } catch (error) {
      if (signal.aborted) return;
      if (error.isFinal) throw error;
    }
    await pause(wait, signal);
  }
}

// Returns the time until the next request, if the node has sent a single state.
async function readStates(path, signal, onState) {
  const connection = new AbortController();
  const end = () => connection.abort();
  signal.addEventListener("abort", end);
  let silence = setTimeout(end, SILENCE_MAX_MS);
  try {
    const response = await request(path, { headers: { accept: "text/event-stream" }, signal: connection.signal });
    if (!response.headers.get("content-type").startsWith("text/event-stream")) {
      onState(await response.json());
      return SINGLE_MS;
    }
    for await (const { event, data } of events(response.body)) {
      clearTimeout(silence);
      silence = setTimeout(end, SILENCE_MAX_MS);
      if (event === "overview") onState(data);
      // The key has expired or was revoked. The answer to the next request has the reason.
      if (event === "end") return AFTER_END_MS;
    }
  } finally {
    clearTimeout(silence);
    signal.removeEventListener("abort", end);
    end();
  }
}

// Reads Server-Sent Events whose data is one line of JSON.
async function* events(body) {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    // A chunk can end in the middle of a character.
    const blocks = (rest + decoder.decode(value, { stream: true })).split("\n\n");
    rest = blocks.pop();
    for (const block of blocks) {
      const [, event, data] = /^event: (.*)\ndata: (.*)$/.exec(block) ?? [];
      if (event) yield { event, data: JSON.parse(data) };
    }
  }
}

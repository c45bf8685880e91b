// The application of react.test.mjs, for the server and for the browser. Three components share a topic.
import { Activity, createElement as h, StrictMode, useEffect, useState } from 'react';
import { useEvent, usePeople, useRoom, WaxwingProvider } from 'waxwing-client/react';

function Status({ topic, seat }) {
  const { state, error } = useRoom(topic, { presence: { seat } });
  return h('p', { id: 'state' }, error?.code ?? state);
}

function People({ topic }) {
  const people = usePeople(topic).map(({ key, presences }) => `${key}:${presences.map(({ meta }) => meta.seat)}`);
  return h('p', { id: 'people' }, people.sort().join(' '));
}

function Chat({ topic }) {
  const [lines, setLines] = useState([]);
  const { send } = useRoom(topic, { since: 20, self: true });
  useEvent(topic, 'chat', ({ text }, { sender }) => setLines((before) => [...before, `${sender ?? 'backend'}:${text}`]));
  return h('button', { id: 'chat', onClick: () => send('chat', { text: 'hi' }) }, `[${lines.join(' ')}]`);
}

/** `<Activity>` keeps the lines while it hides them. */
function Log({ id, topic, options }) {
  const [lines, setLines] = useState([]);
  const add = (line) => setLines((before) => [...before, line]);
  const { state } = useRoom(topic, { ...options, onGap: () => add('gap') });
  useEvent(topic, 'chat', ({ text }) => add(text), options);
  return h('p', { id }, [state, ...lines].join(' '));
}

/** A test changes the page with `globalThis.change`. */
export function App({ client, topic }) {
  const [props, setProps] = useState({ topic, seat: 'n', hasChat: false, logs: [], hidden: [] });
  useEffect(() => {
    globalThis.change = (changed) => setProps((before) => ({ ...before, ...changed }));
  }, []);
  const parts = [h(Status, props), h(People, props), props.hasChat && h(Chat, props)];
  const logs = props.logs.map((log) => h(Activity, { key: log.id, mode: props.hidden.includes(log.id) ? 'hidden' : 'visible' }, h(Log, log)));
  return h(StrictMode, null, h(WaxwingProvider, { client }, ...parts, logs));
}

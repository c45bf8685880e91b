// Shows the nodes with their windows and buttons. The process of `waxwing dev` answers these
// requests, so they also work while no node runs.
import { $, avatar, element, fromTemplate, setText } from './elements.js';

const PAUSE_MS = 300;
const STATES = { silent: 'starting', joining: 'starting', 'not ready': 'starting' };
const HINTS = {
  buttons: 'The button sends a real SIGKILL.',
  token: 'To get the buttons, open the demo’s address from the terminal of waxwing dev. It ends in #dev=…',
  absent: 'To see the nodes, run waxwing dev, and open the demo’s address that it prints.',
  ended: 'waxwing dev does not answer. Start it again, and open the address that it prints.',
};

// The token is in the fragment, which browsers send to no server.
const headers = () => ({ 'waxwing-dev-token': /\bdev=([\w-]+)/.exec(location.hash)?.[1] ?? '' });

// Returns a function that takes the room and the name, and the next ones after a change of the name.
export function showNodes(windowId) {
  let room, user;
  let nodes = [];

  function showState() {
    // The connection to a stopped node ends some time after the window has moved.
    const connected = nodes.filter(({ windows }) => windows.includes(windowId));
    const here = connected.findLast(({ state }) => state === 'ready') ?? connected.at(-1);
    const isOnline = room.state === 'joined';
    setText($('state'), isOnline ? `Connected${here ? ` to node ${here.name}` : ''}` : 'Connecting');
    $('state').classList.toggle('online', isOnline);
  }

  function windowItem(id) {
    if (id === windowId) return element('li', 'own', avatar(user), element('span', '', 'This window'));
    const person = room.people.find(({ presences }) => presences.some(({ meta }) => meta.window === id));
    if (!person) return [];
    return Object.assign(element('li', '', avatar(person.key)), { title: person.key, ariaLabel: person.key });
  }

  // A card is changed in place, so that its button keeps the focus.
  function showNode({ name, state, runs, windows }, hasToken) {
    const id = `node-${name}`;
    const card = $(id) ?? $('nodes').appendChild(Object.assign(fromTemplate('node'), { id }));
    const [title, status, list, button] = card.children;
    card.classList.toggle('ready', state === 'ready');
    card.classList.toggle('down', !runs);
    card.classList.toggle('here', windows.includes(windowId));
    setText(title, `Node ${name}`);
    setText(status, STATES[state] ?? state.split(':')[0]);
    list.replaceChildren(...windows.flatMap(windowItem));
    setText(button, runs ? 'Kill' : 'Start');
    button.ariaLabel = `${button.textContent} node ${name}`;
    button.hidden = !hasToken;
    // The next update shows the result, or that `waxwing dev` does not answer.
    const path = `demo/nodes/${name}/${runs ? 'kill' : 'start'}`;
    button.onclick = () => fetch(path, { method: 'POST', headers: headers() }).catch(() => {});
  }

  // Returns the hint.
  async function update() {
    const response = await fetch('demo/nodes', { headers: headers() });
    if (response.status === 404) return HINTS.absent;
    const answer = await response.json();
    nodes = answer.nodes;
    for (const node of nodes) showNode(node, answer.has_token);
    $('status-page').hidden = !nodes.some(({ state }) => state === 'ready');
    $('status-page').href = `status-page/${location.hash}`;
    return answer.has_token ? HINTS.buttons : HINTS.token;
  }

  async function poll() {
    const hint = await update().catch(() => HINTS.ended);
    setText($('hint'), hint);
    $('another').href = location.href;
    showState();
    if (hint !== HINTS.absent) setTimeout(poll, PAUSE_MS);
  }
  poll();

  return (joined, name) => {
    [room, user] = [joined, name];
    room.onState(showState);
  };
}

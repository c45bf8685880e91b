// The demo: connects, and shows the chat and who is online. The other scripts show the rest.
import { connect } from '../v1/waxwing.js';
import { countLost } from './count.js';
import { shareCursors } from './cursors.js';
import { $, avatar, element } from './elements.js';
import { showNodes } from './nodes.js';

const BIRDS = ['Robin', 'Wren', 'Finch', 'Heron', 'Lark', 'Swift', 'Tern', 'Owl', 'Kite', 'Dove', 'Crane', 'Ibis'];
const LINES_MAX = 200;

const random = count => Math.floor(Math.random() * count);
// A window keeps its name over a reload.
const user = sessionStorage.user ??= `${BIRDS[random(BIRDS.length)]} ${10 + random(90)}`;
const windowId = random(2 ** 48).toString(36);

// In production, your backend signs the tokens of its users.
async function token() {
  const response = await fetch(`demo/token?namespace=waxwing-demo&user=${encodeURIComponent(user)}`);
  if (!response.ok) throw new Error(`the node has answered ${response.status}`);
  return response.text();
}

// By this path, `waxwing dev` knows which node the window uses.
const client = connect(`/demo-window/${windowId}/socket`, { token });
const room = client.join('room', { presence: { window: windowId }, since: 50, self: true });

function addLine(line) {
  const log = $('log');
  const isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 40;
  $('talk').append(line);
  if ($('talk').children.length > LINES_MAX) $('talk').firstChild.remove();
  if (isAtEnd) log.scrollTop = log.scrollHeight;
}
const addNote = text => addLine(element('li', 'note', text));

room.on('chat', ({ text }, { sender = 'backend', time, replayed }) => {
  const clock = (time ?? new Date()).toLocaleTimeString([], { timeStyle: 'short' });
  const about = element('small', '', replayed ? `${clock} · from history` : clock);
  const head = element('div', '', element('b', '', sender), about);
  addLine(element('li', '', avatar(sender), head, element('p', '', String(text))));
});
room.onGap(() => {
  if ($('talk').children.length) addNote('Messages may be missing here');
});

room.onPeople((people, { joined, left }) => {
  for (const { key } of joined) if (key !== user) addNote(`${key} joined`);
  for (const { key } of left) if (key !== user) addNote(`${key} left`);
  $('people').replaceChildren(...people.map(({ key }) => element('li', '', avatar(key), key)));
});

document.forms[0].onsubmit = event => {
  event.preventDefault();
  const text = $('text').value.trim();
  if (!text) return;
  $('text').value = '';
  $('log').scrollTop = $('log').scrollHeight;
  room.send('chat', { text }).catch(({ code }) => {
    addNote(code === 'outcome_unknown' ? 'Your message may not have been sent' : 'Your message was not sent');
    $('text').value ||= text;
  });
};

$('user').value = user;
$('user').onchange = () => {
  // Names that begin with ~ are those of guests.
  sessionStorage.user = $('user').value.replace(/^[~\s]+/, '').trim() || user;
  location.reload();
};

showNodes(room, user, windowId);
shareCursors(room, windowId);
countLost(client, token, windowId);
